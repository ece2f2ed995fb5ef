package admin

import (
	"context"
	"net/http"
	"slices"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/web"
)

// explainer explains the delivery outcomes of messages. It collects the facts for package why:
// messages, positions and wake-ups from the store, connections from the records of all nodes, and deletions
// from the audit log.
type explainer struct {
	cfg     *Config
	records *connectionRecords
	audit   *auditReader
}

func (e *explainer) routes() []web.Route {
	t := make(turns, maxExplanations)
	return []web.Route{
		{Pattern: "GET /v1/why", Backend: true, HasShortAnswer: true, Right: auth.Read, JSON: t.limitJSON(e.serveWhy)},
		{Pattern: "GET /v1/users/{user}/notifications", Right: auth.Read, Serve: t.limitServe(e.serveUser)},
		{Pattern: "GET /v1/keys/{key}/connections", Right: auth.Read, JSON: e.servePastConnections},
	}
}

// Explanation is the response to GET /v1/why?key=KEY&id=ID.
type Explanation struct {
	Key string `json:"key"`
	ID  string `json:"id"`
	// Outcome is one of delivered, late, signal, unconfirmed, waiting, gone, not_stored,
	// never_pushed and unknown.
	Outcome string   `json:"outcome"`
	Text    string   `json:"text"` // the explanation, in a sentence or two
	Advice  string   `json:"do,omitempty"`
	Events  []Event  `json:"events"`            // oldest event first
	Similar []string `json:"similar,omitempty"` // keys that the caller may have meant
	Missing []string `json:"missing"`           // nodes that did not answer

	// Receipt is the step that the message has reached for all recipients: sent, acknowledged or read.
	// It is empty if the message was not sent to all. Keys without saved positions have neither
	// Receipt nor Receipts.
	Receipt           string         `json:"receipt,omitempty"`
	Receipts          []Receipt      `json:"receipts,omitempty"`
	MoreReceipts      bool           `json:"more_receipts,omitempty"`
	Notifications     []Notification `json:"notifications,omitempty"`
	MoreNotifications bool           `json:"more_notifications,omitempty"`
}

// Event is something that happened to a message, or to a connection of its key.
type Event struct {
	Time time.Time `json:"time"`
	Node string    `json:"node,omitempty"` // the node on which it happened; Text names it, too
	Text string    `json:"text"`
}

// Outcomes is the response to GET /v1/why?key=KEY.
type Outcomes struct {
	Key      string    `json:"key"`
	Messages []Outcome `json:"messages"`
	More     bool      `json:"more,omitempty"` // older messages exist
	// Note describes a stream, or says why the key stores no messages if its namespace is set up
	// that way.
	Note string `json:"note,omitempty"`
	// Stream is set if the key is a stream: open, finished, stopped, abandoned or gone.
	Stream string `json:"stream,omitempty"`
	// IsUnused means that the key has never had a stored message, and that no subscriber is known.
	IsUnused bool `json:"unused,omitempty"`
	// refused attempts to subscribe; set only if the key has no messages
	Refusals []Event  `json:"refusals,omitempty"`
	Missing  []string `json:"missing"`

	Scheduled     []Event `json:"scheduled,omitempty"` // the pushes that wait for their time
	MoreScheduled bool    `json:"more_scheduled,omitempty"`
	Cancelled     []Event `json:"cancelled,omitempty"` // latest cancelled pushes, with due times
}

// Outcome is the delivery outcome of one message.
type Outcome struct {
	ID      string `json:"id"`
	Outcome string `json:"outcome"`
	Receipt string `json:"receipt,omitempty"` // as in Explanation
	Text    string `json:"text"`
}

func (e *explainer) serveWhy(r *http.Request) (any, error) {
	q, err := web.ParseQuery(r, "key", "id", "user", "limit")
	if err != nil {
		return nil, err
	}
	key := q.Get("key")
	if err := e.cfg.checkKey(key); err != nil {
		return nil, err
	}
	limit, err := parsePageLimit(q.Get("limit"))
	if err != nil {
		return nil, err
	}
	if !q.Has("id") {
		return e.listOutcomes(r.Context(), key, q.Get("user"), limit)
	}
	id, err := message.ParseID(q.Get("id"))
	if err != nil {
		return nil, web.BadParameter("id is a message ID, such as 1797964219429-7236")
	}
	return e.explain(r.Context(), key, q.Get("user"), id)
}

// explain explains the outcome of one message, for all clients or for one user.
func (e *explainer) explain(ctx context.Context, key, user string, id int64) (answer Explanation, err error) {
	f, err := e.collectFacts(ctx, key, user)
	if err != nil {
		return answer, err
	}
	if f.Stored, err = e.readAround(ctx, key, id, f.Records); err != nil {
		return answer, err
	}
	if err := e.addPositions(ctx, f, user, id); err != nil {
		return answer, err
	}
	if f.IsReplaced, err = e.cfg.Hub.IsReplaced(ctx, key, id); err != nil {
		return answer, err
	}
	if f.Groups, err = e.readGroups(ctx, key, id, id); err != nil {
		return answer, err
	}
	if err := e.addNotifications(ctx, f, user, id, id); err != nil {
		return answer, err
	}
	found := f.Explain(id)
	if (f.Policy.IsInbox || found.Outcome != why.Delivered && found.Outcome != why.Late) && !containsMessage(f.Stored, id) {
		if err := e.addAbsenceFacts(ctx, f, id); err != nil {
			return answer, err
		}
		// A position proves more if it has moved before the message was deleted, so count again.
		if len(f.Deletions) > 0 && !f.HasMorePositions {
			if err := e.addPositions(ctx, f, user, id); err != nil {
				return answer, err
			}
		}
		found = f.Explain(id)
	}
	answer = Explanation{
		Key: key, ID: message.FormatID(id), Outcome: string(found.Outcome), Text: found.Text, Advice: found.Advice,
		Events: convertEvents(found.Events), Similar: f.SimilarKeys, Missing: append([]string{}, f.Missing...),
		Receipt: string(found.State), Receipts: convertReceipts(found.Receipts), MoreReceipts: found.MoreReceipts,
		Notifications: convertNotifications(found.Notifications), MoreNotifications: found.MoreNotifications,
	}
	return answer, nil
}

func convertEvents(source []why.Event) []Event {
	events := make([]Event, len(source))
	for i, step := range source {
		events[i] = Event{Time: step.Time.UTC(), Node: step.Node, Text: step.Text}
	}
	return events
}

func isSubscription(r records.Record) bool { return r.Refused == 0 && !r.IsKeyUncertain }

func containsMessage(stored []why.Message, id int64) bool {
	return slices.ContainsFunc(stored, func(m why.Message) bool { return m.ID == id })
}

// listOutcomes returns the outcome of each stored message of key, newest first.
func (e *explainer) listOutcomes(ctx context.Context, key, user string, limit int) (list Outcomes, err error) {
	f, err := e.collectFacts(ctx, key, user)
	if err != nil {
		return list, err
	}
	if f.Stored, err = e.readNewest(ctx, key, limit, f.Records); err != nil {
		return list, err
	}
	if len(f.Stored) > 0 {
		ids := make([]int64, len(f.Stored))
		for i, m := range f.Stored {
			ids[i] = m.ID
		}
		if err := e.addPositions(ctx, f, user, ids...); err != nil {
			return list, err
		}
		if f.Groups, err = e.readGroups(ctx, key, f.Stored[0].ID, f.Last); err != nil {
			return list, err
		}
		if err := e.addNotifications(ctx, f, user, f.Stored[0].ID, f.Stored[len(f.Stored)-1].ID); err != nil {
			return list, err
		}
	}
	list = Outcomes{Key: key, Note: f.Policy.Note(), Messages: []Outcome{}, Missing: append([]string{}, f.Missing...)}
	if list.Scheduled, list.MoreScheduled, err = e.listScheduled(ctx, key, limit); err != nil {
		return list, err
	}
	if list.Cancelled, err = e.listCancelled(ctx, key, limit); err != nil {
		return list, err
	}
	if f.IsStream {
		if list.Stream, list.Note, err = e.describeStream(ctx, key); err != nil {
			return list, err
		}
	}
	for i, found := range f.ExplainAll() {
		list.Messages = append(list.Messages, Outcome{ID: message.FormatID(f.Stored[i].ID), Outcome: string(found.Outcome), Receipt: string(found.State), Text: found.Text})
	}
	slices.Reverse(list.Messages)
	if len(f.Stored) == 0 {
		list.Refusals = convertEvents(f.Refusals())
		list.IsUnused = f.Last == 0 && !slices.ContainsFunc(f.Records, isSubscription)
		return list, nil
	}
	older, err := e.cfg.Hub.Range(ctx, key, 0, f.Stored[0].ID-1, true, 1, 1)
	list.More = len(older) > 0
	return list, err
}
