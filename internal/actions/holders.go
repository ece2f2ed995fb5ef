package actions

import (
	"context"
	"errors"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// ReadMarkers finds out whose read markers a client may ask about in several keys. Unlike a
// gateway.Session, it can be used outside the event loop.
type ReadMarkers struct {
	// AsksBackend means that Holder calls the subscribe hook for some keys. The protocol must then
	// call Holder in gateway.Job.Ask instead of gateway.Job.Work.
	AsksBackend bool

	service *Service
	byKey   map[string]readMarker
}

type readMarker struct {
	request  grant.Request
	question *authority.Question // not nil if the backend decides
}

// ReadMarkers applies the rules of Holder to each of the keys, which must be valid.
func (sv *Service) ReadMarkers(s gateway.Session, keys []string) ReadMarkers {
	all := ReadMarkers{service: sv, byKey: make(map[string]readMarker, len(keys))}
	for _, key := range keys {
		m := readMarker{request: sv.request(s, key, grant.Subscribe)}
		if sv.guard.Verdict(m.request) == auth.AskBackend {
			m.question, all.AsksBackend = &authority.Question{From: sv.caller(s, key)}, true
		}
		all.byKey[key] = m
	}
	return all
}

// Holder returns the client's grant for key, and the holder of its read marker. The key must be one
// of those that Service.ReadMarkers got. If the client is refused, the error matches
// message.ErrToken or message.ErrAnonymous. Holder may block, and is safe for concurrent use.
func (all ReadMarkers) Holder(ctx context.Context, key string) (grant.Grant, message.Holder, error) {
	sv, m := all.service, all.byKey[key]
	holder, anonymous := sv.cfg.Gateway.HolderOf(m.request.User, m.request.Credential, "")
	g, err := sv.guard.Grant(m.request)
	if err == authority.ErrAsk && m.question != nil {
		if anonymous != nil {
			return g, holder, anonymous
		}
		g, _, err = sv.guard.Ask(ctx, m.request, *m.question)
	}
	switch {
	case errors.Is(err, message.ErrToken):
		// Only this key is refused, even if the cause is an expiry.
		return g, holder, message.ErrToken
	case err != nil:
		return g, holder, Explained{ErrInternal, err}
	}
	return g, holder, anonymous
}
