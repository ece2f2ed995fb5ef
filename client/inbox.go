package client

import (
	"context"
	"iter"
	"slices"
	"time"
)

// Inbox is one user's view of a key, with that user's marks and counts.
type Inbox struct {
	p         *Publisher
	key, user string
}

// Inbox returns the inbox of user in key. It sends no request.
func (p *Publisher) Inbox(key, user string) Inbox { return Inbox{p, key, user} }

// View selects the messages of an inbox.
type View string

// These are the views of an inbox.
const (
	ViewInbox    View = "inbox" // the messages that are not archived
	ViewUnread   View = "unread"
	ViewArchived View = "archived"
	ViewAll      View = "all"
)

// Mark is a state that Inbox.Mark gives to messages.
type Mark string

// These are the marks of a message.
const (
	AsRead       Mark = "read"
	AsUnread     Mark = "unread"
	AsArchived   Mark = "archived"
	AsUnarchived Mark = "unarchived"
)

// InboxMessage is a message with the marks of one user.
type InboxMessage struct {
	StoredMessage
	Read     bool `json:"read"`
	Archived bool `json:"archived"`
}

// InboxState has the read marker and the counts of an inbox.
type InboxState struct {
	Position
	Seen   string `json:"seen"`   // the ID of the last message that was seen, or "0-0"
	Unseen int    `json:"unseen"` // the number of unread messages after that one
	// MutedUntil is zero unless the inbox is muted. The year 9999 means for ever.
	MutedUntil time.Time `json:"muted_until,omitzero"`
}

// InboxQuery selects messages of an inbox. Its zero value selects those that are not archived.
type InboxQuery struct {
	View   View
	Before string   // only messages with a lower ID
	IDs    []string // if not empty, only these messages, up to 100
}

// Messages lists messages of the inbox, newest first.
func (in Inbox) Messages(ctx context.Context, q InboxQuery) iter.Seq2[InboxMessage, error] {
	query := optional("user", in.user, "view", string(q.View), "before", q.Before)
	query["id"] = q.IDs
	op := newOperation("list the inbox", "GET /v1/keys/{key}/inbox", in.key)
	return in.p.list[InboxMessage](ctx, op.withQuery(query), "messages", "before")
}

// State returns the counts of the inbox.
func (in Inbox) State(ctx context.Context) (InboxState, error) {
	op := newOperation("get the counts of the inbox", "GET /v1/keys/{key}/inbox", in.key)
	return in.p.do[InboxState](ctx, op.withQuery(optional("user", in.user, "limit", "0")))
}

// Mark marks the messages with the given IDs. It ignores those that are not stored. To mark all
// messages as read, call Publisher.MarkRead.
func (in Inbox) Mark(ctx context.Context, mark Mark, ids ...string) (state InboxState, err error) {
	if len(ids) == 0 {
		return in.State(ctx)
	}
	for group := range slices.Chunk(ids, maxNames) {
		if state, err = in.change(ctx, object{"mark": mark, "ids": group}); err != nil {
			break
		}
	}
	return state, err
}

// MarkSeen marks the messages up to the given ID as seen. They stay unread.
func (in Inbox) MarkSeen(ctx context.Context, id string) (InboxState, error) {
	return in.change(ctx, object{"seen": id})
}

// Mute keeps the key's messages from waking the user until the given time, or for ever if the time
// is zero. The messages are still counted.
func (in Inbox) Mute(ctx context.Context, until time.Time) (InboxState, error) {
	if until.IsZero() {
		return in.change(ctx, object{"mute": true})
	}
	return in.change(ctx, object{"mute": until})
}

// Unmute ends a mute.
func (in Inbox) Unmute(ctx context.Context) (InboxState, error) {
	return in.change(ctx, object{"mute": false})
}

func (in Inbox) change(ctx context.Context, change object) (InboxState, error) {
	op := newOperation("change the inbox", "POST /v1/keys/{key}/inbox", in.key)
	return in.p.do[InboxState](ctx, op.withQuery(optional("user", in.user)).withBody(change))
}
