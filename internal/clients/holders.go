package clients

import (
	"context"
	"errors"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// ReadMarkers finds out whose read markers a client may ask about in several keys. Unlike a
// gateway.Session, it can be used outside the event loop.
type ReadMarkers struct {
	// AsksBackend means that Holder calls the subscribe hook for some keys. The protocol must then
	// call Holder in gateway.Step.Ask instead of gateway.Step.Work.
	AsksBackend bool

	hooks *hooks.Client
	byKey map[string]readMarker
}

type readMarker struct {
	holder message.Holder
	err    error
	asker  *hooks.Caller // not nil if the backend decides
}

// ReadMarkers applies the rules of Holder to each of the keys, which must be valid.
func (sv *Service) ReadMarkers(s gateway.Session, keys []string) ReadMarkers {
	all := ReadMarkers{hooks: sv.guard.Hooks, byKey: make(map[string]readMarker, len(keys))}
	for _, key := range keys {
		verdict := auth.Allowed
		if !s.Subscribes(key, gateway.Live) {
			verdict = sv.decide(s, auth.Subscribe, key)
		}
		var m readMarker
		switch m.holder, m.err = s.Holder(key, ""); {
		case verdict != auth.Allowed && verdict != auth.AskBackend:
			m.err = message.ErrToken
		case verdict == auth.AskBackend && m.err == nil:
			m.asker, all.AsksBackend = new(caller(s, proofFor(s, key))), true
		}
		all.byKey[key] = m
	}
	return all
}

// Holder returns the holder of the client's read marker in key, which must be one of the keys that
// Service.ReadMarkers got. If the client is refused, the error matches message.ErrToken or
// message.ErrAnonymous. Holder may block, and is safe for concurrent use.
func (all ReadMarkers) Holder(ctx context.Context, key string) (message.Holder, error) {
	m := all.byKey[key]
	if m.asker == nil {
		return m.holder, m.err
	}
	_, err := all.hooks.Subscribe(ctx, *m.asker, hooks.SubscribeRequest{Key: key})
	if err != nil && !errors.Is(err, message.ErrToken) {
		err = Explained{ErrInternal, err}
	}
	return m.holder, err
}
