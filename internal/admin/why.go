package admin

import (
	"context"
	"math"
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
	cfg        *Config
	records    *connectionRecords
	audit      *auditReader
	departures *departures
}

func (e *explainer) routes() []web.Route {
	t := make(turns, maxExplanations)
	return []web.Route{
		{Pattern: "GET /v1/why", Backend: true, HasShortAnswer: true, Right: auth.Read, ConcernsOneKey: true, JSON: t.limitJSON(e.serveWhy)},
		{Pattern: "GET /v1/users/{user}/notifications", Right: auth.Read, Serve: t.limitServe(e.serveUser)},
		{Pattern: "GET /v1/keys/{key}/connections", Right: auth.Read, JSON: e.servePastConnections},
	}
}

// Explanation is the response to GET /v1/why?key=KEY&id=ID.
type Explanation struct {
	Key  string    `json:"key"`
	ID   string    `json:"id"`
	Time time.Time `json:"time"` // of the push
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
	// Gone is like Messages, for recent messages that have expired or were deleted.
	Gone []Outcome `json:"gone,omitempty"`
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
	ID      string    `json:"id"`
	Time    time.Time `json:"time,omitzero"` // of the push
	Outcome string    `json:"outcome"`
	Receipt string    `json:"receipt,omitempty"` // as in Explanation
	Text    string    `json:"text"`
}

func (e *explainer) serveWhy(r *http.Request) (any, error) {
	q, err := web.ParseQuery(r, "key", "id", "user", "limit", "before")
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
	page := outcomePage{limit: limit, before: math.MaxInt64}
	if q.Has("before") {
		if q.Has("id") {
			return nil, web.BadParameter("before cannot be combined with id")
		}
		if page.before, err = message.ParseID(q.Get("before")); err != nil {
			return nil, web.BadParameter("before is a message ID: %v", err)
		}
	}
	if !q.Has("id") {
		return e.listOutcomes(r.Context(), key, q.Get("user"), page)
	}
	id, err := message.ParseID(q.Get("id"))
	if err != nil {
		return nil, web.BadParameter("id is a message ID: %v", err)
	}
	// The answer has the time of the push and later ones, and JSON has no times after the year 9999.
	if year := message.IDTime(id).UTC().Year(); year >= 9999 {
		return nil, web.BadParameter("id is a message ID: %s lies in the year %d, so it has too many digits", message.FormatID(id), year)
	}
	return e.explain(r.Context(), key, q.Get("user"), id)
}

// explain explains the outcome of one message, for all clients or for one user.
func (e *explainer) explain(ctx context.Context, key, user string, id int64) (answer Explanation, err error) {
	f, err := e.collectStoreFacts(ctx, key, user)
	if err != nil {
		return answer, err
	}
	stored, err := e.readAround(ctx, key, id)
	if err != nil {
		return answer, err
	}
	f.Stored = convertMessages(stored, nil)
	isAbsent := !containsMessage(f.Stored, id)
	if isAbsent {
		gone, err := e.findGone(ctx, f, []int64{id})
		if err != nil {
			return answer, err
		}
		f.IsReplaced = len(gone) == 0
	}

	if err := e.addDeliveryFacts(ctx, f, subject{user, stored, []int64{id}}); err != nil {
		return answer, err
	}
	if err := e.addNotifications(ctx, f, user, id, id); err != nil {
		return answer, err
	}

	found := f.Explain(id)
	if isAbsent && found.Outcome != why.Delivered && found.Outcome != why.Late {
		if f.SimilarKeys, f.InSimilarKey, err = e.findSimilarKeys(ctx, key, id); err != nil {
			return answer, err
		}
		found = f.Explain(id)
	}
	return Explanation{
		Key: key, ID: message.FormatID(id), Time: found.Pushed.UTC(), Outcome: string(found.Outcome), Text: found.Text, Advice: found.Advice,
		Events: convertEvents(found.Events), Similar: f.SimilarKeys, Missing: append([]string{}, f.Missing...),
		Receipt: string(found.State), Receipts: convertReceipts(found.Receipts), MoreReceipts: found.MoreReceipts,
		Notifications: convertNotifications(found.Notifications), MoreNotifications: found.MoreNotifications,
	}, nil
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

// outcomePage selects the newest messages whose IDs are below before.
type outcomePage struct {
	limit  int
	before int64 // math.MaxInt64 for the first page
}

// listOutcomes returns the outcomes of a page of the messages of key, newest first.
func (e *explainer) listOutcomes(ctx context.Context, key, user string, page outcomePage) (list Outcomes, err error) {
	f, ids, err := e.collectListFacts(ctx, key, user, page)
	if err != nil {
		return list, err
	}

	list = Outcomes{Key: key, Note: f.Policy.Note(), Messages: []Outcome{}, Missing: append([]string{}, f.Missing...)}
	if list.Scheduled, list.MoreScheduled, err = e.listScheduled(ctx, key, page.limit); err != nil {
		return list, err
	}
	if list.Cancelled, err = e.listCancelled(ctx, key, page.limit); err != nil {
		return list, err
	}
	if f.IsStream {
		if list.Stream, list.Note, err = e.describeStream(ctx, key); err != nil {
			return list, err
		}
	}

	for i, found := range slices.Backward(f.ExplainAll(ids)) {
		row := Outcome{ID: message.FormatID(ids[i]), Time: found.Pushed.UTC(), Outcome: string(found.Outcome), Receipt: string(found.State), Text: found.Text}
		// Every key that has been in use for long has had a message before its oldest one.
		isHistory := found.Pushed.Before(f.Since) && (len(f.Stored) == 0 || ids[i] < f.Stored[0].ID)
		if containsMessage(f.Stored, ids[i]) {
			list.Messages = append(list.Messages, row)
		} else if !isHistory {
			list.Gone = append(list.Gone, row)
		}
	}
	if len(f.Stored) == 0 {
		list.Refusals = convertEvents(f.Refusals())
		list.IsUnused = f.Last == 0 && !slices.ContainsFunc(f.Records, isSubscription)
	}
	list.More, err = e.hasOlderMessages(ctx, f)
	return list, err
}

// collectListFacts collects the facts about a page of the messages of key, including those that are
// known to be gone. It also returns their IDs in ascending order.
func (e *explainer) collectListFacts(ctx context.Context, key, user string, page outcomePage) (f *why.Facts, ids []int64, err error) {
	if f, err = e.collectStoreFacts(ctx, key, user); err != nil {
		return nil, nil, err
	}
	stored, later, err := e.readPage(ctx, key, page)
	if err != nil {
		return nil, nil, err
	}
	f.Stored = convertMessages(stored, nil)
	if !f.IsStream { // The messages of a stream end together, which its note says.
		named := slices.DeleteFunc(namedIDs(f), func(id int64) bool { return id >= page.before })
		if ids, err = e.listGone(ctx, f, named, page.limit); err != nil {
			return nil, nil, err
		}
	}
	ids = append(ids, f.StoredIDs()...)
	slices.Sort(ids)

	if err := e.addDeliveryFacts(ctx, f, subject{user, slices.Concat(stored, later), ids}); err != nil || len(ids) == 0 {
		return f, nil, err
	}
	return f, ids, e.addNotifications(ctx, f, user, ids[0], ids[len(ids)-1])
}
