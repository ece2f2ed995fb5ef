package web

import (
	"context"
	"net/http"
	"time"

	"gopush/internal/message"
)

// Explainer knows what became of messages.
type Explainer interface {
	// Why returns what became of a message.
	Why(ctx context.Context, key string, id int64) (Explanation, error)
	// Outcomes returns what became of each stored message, the newest first.
	Outcomes(ctx context.Context, key string, limit int) (Outcomes, error)
	// Connections returns those that subscribed to key, and attempts that were refused, the newest first.
	Connections(ctx context.Context, key string, limit int) (PastConnections, error)
}

// Explanation answers GET /v1/why?key=KEY&id=ID.
type Explanation struct {
	Key     string   `json:"key"`
	ID      string   `json:"id"`
	Outcome string   `json:"outcome"` // delivered, late, unconfirmed, waiting, gone, not_stored, never_pushed, unknown
	Text    string   `json:"text"`    // the answer in a sentence or two
	Do      string   `json:"do,omitempty"`
	Events  []Event  `json:"events"`            // the oldest first
	Similar []string `json:"similar,omitempty"` // keys that the caller may have meant
	Missing []string `json:"missing"`           // nodes that did not answer
}

// Event is something that happened to a message, or to a connection of its key.
type Event struct {
	Time time.Time `json:"time"`
	Node string    `json:"node,omitempty"` // Text names it, too
	Text string    `json:"text"`
}

// Outcomes answers GET /v1/why?key=KEY.
type Outcomes struct {
	Key      string    `json:"key"`
	Messages []Outcome `json:"messages"`
	More     bool      `json:"more,omitempty"`     // there are older ones
	Refusals []Event   `json:"refusals,omitempty"` // of subscribers; only set if the key has no messages
	Missing  []string  `json:"missing"`
}

// Outcome is what became of a message.
type Outcome struct {
	ID      string `json:"id"`
	Outcome string `json:"outcome"`
	Text    string `json:"text"`
}

// PastConnections answers GET /v1/keys/{key}/connections.
type PastConnections struct {
	Connections []PastConnection `json:"connections"`
	More        bool             `json:"more,omitempty"` // there are older ones than the limit allows
	Since       time.Time        `json:"since"`          // older ones are not remembered
	Missing     []string         `json:"missing"`
}

// PastConnection is a connection of a key, open or ended, or attempts that were refused.
type PastConnection struct {
	Node             string     `json:"node"`
	Address          string     `json:"address"`
	Speaks           string     `json:"speaks"`
	Connected        time.Time  `json:"connected"`
	Ended            *time.Time `json:"ended"`             // null: it is open
	Reason           string     `json:"reason,omitempty"`  // why it ended, or was refused
	Refused          int        `json:"refused,omitempty"` // attempts within a minute
	ResumedAfter     string     `json:"resumed_after,omitempty"`
	SentUpTo         string     `json:"sent_up_to,omitempty"`
	AcknowledgedUpTo string     `json:"acknowledged_up_to,omitempty"`
	ConfirmedUpTo    string     `json:"confirmed_up_to,omitempty"` // by the app itself
}

func (l *listener) handleWhy() {
	l.handle(whyPath, keyed, methods{http.MethodGet: l.v1(l.why)})
}

func (l *listener) why(_ http.ResponseWriter, r *http.Request) (any, error) {
	q, err := query(r, "key", "id", "limit")
	if err != nil {
		return nil, err
	}
	key, err := l.keyOf(q.Get("key"))
	if err != nil {
		return nil, err
	}
	limit, err := pageLimit(q.Get("limit"))
	if err != nil {
		return nil, err
	}
	if !q.Has("id") {
		return l.cfg.Explainer.Outcomes(r.Context(), key, limit)
	}
	id, err := message.ParseID(q.Get("id"))
	if err != nil {
		return nil, errParameter("id is a message ID, such as 1797964219429-7236")
	}
	return l.cfg.Explainer.Why(r.Context(), key, id)
}

// pastConnections answers GET of connectionsOfKeyPath.
func (l *listener) pastConnections(_ http.ResponseWriter, r *http.Request) (any, error) {
	q, err := query(r, "limit")
	if err != nil {
		return nil, err
	}
	limit, err := pageLimit(q.Get("limit"))
	if err != nil {
		return nil, err
	}
	return l.cfg.Explainer.Connections(r.Context(), r.PathValue("key"), limit)
}
