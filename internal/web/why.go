package web

import (
	"context"
	"net/http"
	"time"

	"gopush/internal/message"
)

// Explainer explains the delivery outcomes of messages.
type Explainer interface {
	// Why explains the outcome of one message.
	Why(ctx context.Context, key string, id int64) (Explanation, error)
	// Outcomes returns the outcome of each stored message of key, newest first.
	Outcomes(ctx context.Context, key string, limit int) (Outcomes, error)
	// Connections returns the current and past subscribers of key and the refused attempts, newest
	// first.
	Connections(ctx context.Context, key string, limit int) (PastConnections, error)
}

// Explanation is the response to GET /v1/why?key=KEY&id=ID.
type Explanation struct {
	Key string `json:"key"`
	ID  string `json:"id"`
	// Outcome is one of delivered, late, unconfirmed, waiting, gone, not_stored, never_pushed and
	// unknown.
	Outcome string   `json:"outcome"`
	Text    string   `json:"text"` // the answer in a sentence or two
	Do      string   `json:"do,omitempty"`
	Events  []Event  `json:"events"`            // the oldest first
	Similar []string `json:"similar,omitempty"` // keys that the caller may have meant
	Missing []string `json:"missing"`           // nodes that did not answer
}

// Event is something that happened to a message, or to a connection of its key.
type Event struct {
	Time time.Time `json:"time"`
	Node string    `json:"node,omitempty"` // also mentioned in Text
	Text string    `json:"text"`
}

// Outcomes is the response to GET /v1/why?key=KEY.
type Outcomes struct {
	Key      string    `json:"key"`
	Messages []Outcome `json:"messages"`
	More     bool      `json:"more,omitempty"`     // older messages exist
	Refusals []Event   `json:"refusals,omitempty"` // refused subscribers, if there are no messages
	Missing  []string  `json:"missing"`
}

// Outcome is the delivery outcome of one message.
type Outcome struct {
	ID      string `json:"id"`
	Outcome string `json:"outcome"`
	Text    string `json:"text"`
}

// PastConnections is the response to GET /v1/keys/{key}/connections.
type PastConnections struct {
	Connections []PastConnection `json:"connections"`
	More        bool             `json:"more,omitempty"` // the limit cut off older connections
	Since       time.Time        `json:"since"`          // older connections are not remembered
	Missing     []string         `json:"missing"`
}

// PastConnection describes an open or closed connection of a key, or a series of refused attempts.
type PastConnection struct {
	Node             string     `json:"node"`
	Address          string     `json:"address"`
	Speaks           string     `json:"speaks"`
	Connected        time.Time  `json:"connected"`
	Ended            *time.Time `json:"ended"`             // null while the connection is open
	Reason           string     `json:"reason,omitempty"`  // why it ended, or was refused
	Refused          int        `json:"refused,omitempty"` // refused attempts within a minute
	ResumedAfter     string     `json:"resumed_after,omitempty"`
	SentUpTo         string     `json:"sent_up_to,omitempty"`
	AcknowledgedUpTo string     `json:"acknowledged_up_to,omitempty"`
	// confirmed by the client application
	ConfirmedUpTo string `json:"confirmed_up_to,omitempty"`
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
