package webpush

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/message/grant"
	"gopush/internal/web"
)

// Authorizer returns the grant of the client that sent r, if that client may subscribe to key.
type Authorizer func(r *http.Request, key string) (grant.Grant, error)

// PublicRoutes returns the routes of the public listeners.
func (s *Service) PublicRoutes(authorize Authorizer) []web.Route {
	return []web.Route{
		{Pattern: "GET /v1/webpush", JSON: s.serveKey},
		{Pattern: "POST /v1/webpush/{key}", JSON: s.forClient(authorize, s.serveRegister)},
		{Pattern: "DELETE /v1/webpush/{key}", JSON: s.forClient(authorize, s.serveUnregister)},
	}
}

var errOff = &web.Error{Status: http.StatusConflict, Code: "no_webpush", Message: "Web Push is off; the setting webpush.contact turns it on"}

func (s *Service) serveKey(r *http.Request) (any, error) {
	if !s.IsOn() {
		return nil, errOff
	}
	ctx, cancel := s.withStoreTimeout(r.Context())
	defer cancel()
	key, err := s.key.get(ctx)
	if err != nil {
		return nil, err
	}
	return map[string]string{"public_key": key.public}, nil
}

// maxRequestBytes is the size of the largest body that a client may send.
const maxRequestBytes = 16 << 10

// forClient returns a handler that parses the request body, checks the client's credential, and
// then calls serve. serve gets the subscription to store or remove, which has no encryption keys
// yet, and the parsed body, which contains those keys.
func (s *Service) forClient(authorize Authorizer, serve func(*http.Request, *subscription, *pushSubscription) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		if !s.IsOn() {
			return nil, errOff
		}
		if _, err := web.ParseQuery(r, "token"); err != nil {
			return nil, err
		}
		// Read the body before checking the credential. Otherwise a client could pass the check,
		// delay the body, and register after its credential has been revoked.
		body, err := readPushSubscription(r)
		if err != nil {
			return nil, err
		}
		key := r.PathValue("key")
		client, err := authorize(r, key)
		if err == nil {
			err = client.Check(grant.Subscribe)
		}
		if err != nil {
			return nil, err
		}
		c, err := s.newCredential(client)
		if err != nil {
			return nil, &web.Error{Status: http.StatusForbidden, Code: "anonymous", Message: err.Error()}
		}
		return serve(r, &subscription{Endpoint: body.Endpoint, Credential: c, key: key, id: newSubscriptionID(c.owner(), body.Endpoint)}, &body)
	}
}

func readPushSubscription(r *http.Request) (p pushSubscription, err error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxRequestBytes+1))
	if len(body) > maxRequestBytes {
		return p, &web.Error{Status: http.StatusRequestEntityTooLarge, Code: "too_large", Message: fmt.Sprintf("the body is larger than %d bytes", maxRequestBytes)}
	}
	if err == nil {
		p, err = parsePushSubscription(body)
	}
	if err != nil {
		return p, web.BadBody("%v", err)
	}
	return p, nil
}

// registered is the response to POST /v1/webpush/{key}.
type registered struct {
	ID      subscriptionID `json:"id"`
	Expires time.Time      `json:"expires"`
}

func (s *Service) serveRegister(r *http.Request, sub *subscription, body *pushSubscription) (_ any, err error) {
	if _, err := s.services.parseEndpoint(sub.Endpoint); err != nil {
		return nil, &web.Error{Status: http.StatusBadRequest, Code: "bad_endpoint", Message: err.Error()}
	}
	if sub.Keys, err = body.browserKeys(); err != nil {
		return nil, web.BadBody("%v", err)
	}
	settings := s.cfg.Settings()
	sub.expires = time.Now().Add(settings.Keep).Truncate(time.Millisecond)
	ctx, cancel := s.withStoreTimeout(r.Context())
	defer cancel()
	err = s.registry.put(ctx, sub, settings.MaxPerUser)
	// A ban that came after the check of the credential may have missed the subscription. Even a
	// write that has failed may have stored it.
	if c := &sub.Credential; c.User != "" && s.cfg.Authority.IsBanned(c.User, c.IssuedAt) {
		removeCtx, cancel := s.withStoreTimeout(context.WithoutCancel(ctx))
		defer cancel()
		return nil, cmp.Or(s.registry.remove(removeCtx, sub), auth.ErrRevoked)
	}
	switch {
	case errors.Is(err, errNoSpace):
		return nil, &web.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: err.Error(), Header: map[string]string{"Retry-After": "60"}}
	case errors.Is(err, errTooManySubscriptions):
		return nil, &web.Error{Status: http.StatusConflict, Code: "too_many_subscriptions", Message: err.Error()}
	case err != nil:
		return nil, err
	}
	s.stats.registrations.Inc()
	return registered{sub.id, sub.expires.UTC()}, nil
}

// removed is the response to a DELETE request.
type removed struct {
	Removed int `json:"removed"`
}

func (s *Service) serveUnregister(r *http.Request, sub *subscription, _ *pushSubscription) (any, error) {
	ctx, cancel := s.withStoreTimeout(r.Context())
	defer cancel()
	count, err := s.registry.removeOfKey(ctx, sub.key, string(sub.id))
	return removed{count}, err
}
