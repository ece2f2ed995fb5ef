package sse

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// Config has what the handler needs of the node.
type Config struct {
	Listener    *gateway.Listener
	Now         func() int64 // the ID of this moment: all that is pushed from now on is above it
	MaxKeyBytes func() int
	// MaxSubscriptions returns how many keys a connection may subscribe to. 0 means no limit.
	MaxSubscriptions func() int
	// Admission returns what reports whether the sender of a request may still listen. An admin listener has let it in, so it needs no token, and the page that
	// caused the request was judged. nil: clients come from anywhere.
	Admission func(r *http.Request) func() bool
}

// Subscribe serves GET /v1/sub/{key} and GET /v1/sub. Its error is a refusal that has not been sent to the client.
func (cfg Config) Subscribe(w http.ResponseWriter, r *http.Request) error {
	state := new(stream)
	if cfg.Admission != nil {
		state.admitted = cfg.Admission(r)
		r = r.Clone(r.Context())
		r.Header.Del("Origin")
	}
	w.Header().Add("Vary", "Accept")
	joins, err := parse(r, cfg.MaxKeyBytes(), cfg.Now())
	if err != nil {
		return err
	}
	if most := cfg.MaxSubscriptions(); most > 0 && len(joins) > most {
		return badParameter("the request has %d keys, but max_subscriptions_per_connection is %d", len(joins), most)
	}
	f, contentType := formOf(r, len(joins))
	for i := range joins {
		joins[i].Encoding = f
		if cfg.Admission != nil {
			joins[i].Watch = true
			joins[i].Admit(message.Pass{})
		}
	}
	head := w.Header().Clone()
	head.Set("X-Content-Type-Options", "nosniff")
	state.head, state.positions = gateway.StreamHead(head, contentType), requestedPositions(joins)
	err = cfg.Listener.Subscribe(w, r, protocol{f}, state, joins)
	refusal := (*gateway.Refusal)(nil)
	switch {
	case !errors.As(err, &refusal):
		return nil // the client subscribes, or has gone
	case refusal.RetryAfter > 0 && wantsEvents(r):
		sendEnd(w, joins, refusal)
		return nil
	}
	return refusal
}

func wantsEvents(r *http.Request) bool {
	return strings.Contains(r.Header.Get("Accept"), "text/event-stream")
}

// formOf returns what a client that asks for so many keys understands.
func formOf(r *http.Request, keys int) (f form, contentType string) {
	switch {
	case !wantsEvents(r):
		return lines{}, "application/x-ndjson"
	case keys > 1:
		return manyEvents{}, "text/event-stream"
	}
	return events{}, "text/event-stream"
}

// sendEnd answers a browser that may try again with a stream that says when: EventSource gives up after any status but 200.
func sendEnd(w http.ResponseWriter, joins []gateway.Join, refusal *gateway.Refusal) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("Connection", "close")
	h.Set("Content-Type", "text/event-stream")
	at := requestedPositions(joins)
	w.Write(events{}.end(appendID(nil, at), "", refusal.Code, max(refusal.RetryAfter, time.Second))) // with its position, or it would forget that
}

// requestedPositions returns the positions after which a client has asked for messages.
func requestedPositions(joins []gateway.Join) []int64 {
	positions := make([]int64, len(joins))
	for i := range joins {
		positions[i] = joins[i].After
	}
	return positions
}
