package client

import (
	"context"
	"encoding/json"
	"iter"
	"net/url"
	"slices"
	"time"
)

// Content is the payload of a stored or scheduled message.
type Content struct {
	Type  string          `json:"type"`              // "json", "text" or "bytes"
	JSON  json.RawMessage `json:"payload,omitempty"` // only for JSON
	Text  string          `json:"text,omitempty"`    // only for text
	Bytes []byte          `json:"base64,omitempty"`  // for all types except JSON
}

// Payload returns the payload, whatever its type is.
func (c Content) Payload() []byte {
	if c.Type == "json" {
		return c.JSON
	}
	return c.Bytes
}

// StoredMessage is a message in the store of a server.
type StoredMessage struct {
	ID string `json:"id"`
	Content
	Expires time.Time         `json:"expires,omitzero"` // zero if the message does not expire
	Sender  *Sender           `json:"sender,omitempty"` // nil if a backend pushed the message
	Tags    map[string]string `json:"tags,omitempty"`
	Name    string            `json:"name,omitempty"`     // see Message.Name
	FirstID string            `json:"first_id,omitempty"` // see Message.FirstID
}

// Range selects stored messages. Its zero value selects all of them, oldest first.
type Range struct {
	After, Before string // message IDs, which are excluded
	Reverse       bool   // lists the newest messages first
}

// Messages lists stored messages of key.
func (p *Publisher) Messages(ctx context.Context, key string, r Range) iter.Seq2[StoredMessage, error] {
	query, cursor := optional("after", r.After, "before", r.Before), "after"
	if r.Reverse {
		query.Set("reverse", "true")
		cursor = "before"
	}
	op := newOperation("list the messages of", "GET /v1/keys/{key}/messages", key)
	return p.list[StoredMessage](ctx, op.withQuery(query), "messages", cursor)
}

// DeleteMessages deletes the messages of key with the given IDs, and returns how many it has
// deleted. Without IDs, it deletes nothing.
func (p *Publisher) DeleteMessages(ctx context.Context, key string, ids ...string) (deleted int, _ error) {
	for group := range slices.Chunk(ids, maxNames) {
		n, err := p.deleteMessages(ctx, key, group)
		deleted += n
		if err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

// DeleteAllMessages deletes all stored messages of key, and returns their number.
func (p *Publisher) DeleteAllMessages(ctx context.Context, key string) (int, error) {
	return p.deleteMessages(ctx, key, nil)
}

func (p *Publisher) deleteMessages(ctx context.Context, key string, ids []string) (int, error) {
	op := newOperation("delete messages of", "DELETE /v1/keys/{key}/messages", key)
	done, err := p.do[struct{ Deleted int }](ctx, op.withQuery(url.Values{"id": ids}))
	return done.Deleted, err
}
