package devices

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/feature/notify/webpush"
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

// ErrOff means that the node does not offer Web Push.
var ErrOff = &web.Error{Status: http.StatusConflict, Code: "no_webpush", Message: "Web Push is off; the setting webpush.contact turns it on"}

func (s *Service) serveKey(r *http.Request) (any, error) {
	if !s.cfg.WebPush.IsOn() {
		return nil, ErrOff
	}
	key, err := s.cfg.WebPush.PublicKey(r.Context())
	if err != nil {
		return nil, err
	}
	return map[string]string{"public_key": key}, nil
}

// maxRequestBytes is the size of the largest body that a client may send.
const maxRequestBytes = 16 << 10

// forClient returns a handler that parses the request body, checks the client's credential, and
// then calls serve. serve gets the subscription to store or remove, which has no encryption keys
// yet, and the parsed body, which contains those keys.
func (s *Service) forClient(authorize Authorizer, serve func(*http.Request, *Device, *webpush.Subscription) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		if !s.cfg.WebPush.IsOn() {
			return nil, ErrOff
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
		if r.Method == http.MethodPost {
			if err := s.Join(r.Context(), client, c.User); err != nil {
				return nil, err
			}
		}
		return serve(r, &Device{Endpoint: body.Endpoint, Credential: c, key: key, ID: newSubscriptionID(c.Owner(), body.Endpoint)}, &body)
	}
}

func readBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxRequestBytes+1))
	switch {
	case len(body) > maxRequestBytes:
		return nil, &web.Error{Status: http.StatusRequestEntityTooLarge, Code: "too_large", Message: fmt.Sprintf("the body is larger than %d bytes", maxRequestBytes)}
	case err != nil:
		return nil, web.BadBody("%v", err)
	}
	return body, nil
}

func readPushSubscription(r *http.Request) (p webpush.Subscription, err error) {
	body, err := readBody(r)
	if err != nil {
		return p, err
	}
	if p, err = webpush.ParseSubscription(body); err != nil {
		return p, web.BadBody("%v", err)
	}
	return p, nil
}

// registered is the response to a registration.
type registered struct {
	ID      string    `json:"id"`
	Secret  string    `json:"secret,omitempty"` // only for a phone
	Expires time.Time `json:"expires"`
	Warning string    `json:"warning,omitempty"`
}

// completeBrowser checks the endpoint of sub, and adds the keys of body.
func (s *Service) completeBrowser(sub *Device, body *webpush.Subscription) (err error) {
	if !s.cfg.WebPush.IsOn() {
		return ErrOff
	}
	if _, err := s.cfg.WebPush.ServiceOf(sub.Endpoint); err != nil {
		return badRequest("bad_endpoint", err)
	}
	if sub.Keys, err = body.BrowserKeys(); err != nil {
		return web.BadBody("%v", err)
	}
	return nil
}

func (s *Service) serveRegister(r *http.Request, sub *Device, body *webpush.Subscription) (any, error) {
	if err := s.completeBrowser(sub, body); err != nil {
		return nil, err
	}
	settings := s.cfg.Settings()
	sub.expires = time.Now().Add(settings.Keep).Truncate(time.Millisecond)
	ctx, cancel := s.withStoreTimeout(r.Context())
	defer cancel()
	err := s.finishRegistration(ctx, sub, s.registry.put(ctx, sub, settings.MaxPerUser))
	return registered{ID: string(sub.ID), Expires: sub.expires.UTC()}, err
}

// finishRegistration takes the result of storing sub, and returns the error for the response.
func (s *Service) finishRegistration(ctx context.Context, sub *Device, err error) error {
	// A ban that came after the check of the credential may have missed the subscription. Even a
	// write that has failed may have stored it.
	if c := &sub.Credential; c.User != "" && s.cfg.Authority.IsBanned(c.User, c.IssuedAt) {
		removeCtx, cancel := s.withStoreTimeout(context.WithoutCancel(ctx))
		defer cancel()
		return cmp.Or(s.registry.remove(removeCtx, sub), auth.ErrRevoked)
	}
	switch {
	case errors.Is(err, errNoSpace):
		return &web.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: err.Error(), Header: map[string]string{"Retry-After": "60"}}
	case errors.Is(err, errTooManySubscriptions):
		return &web.Error{Status: http.StatusConflict, Code: "too_many_subscriptions", Message: err.Error()}
	case err != nil:
	case sub.App != "":
		s.phoneRegistrations.Add(1)
	default:
		s.browserRegistrations.Add(1)
	}
	return err
}

// removed is the response to a DELETE request.
type removed struct {
	Removed int `json:"removed"`
}

func (s *Service) serveUnregister(r *http.Request, sub *Device, _ *webpush.Subscription) (any, error) {
	ctx, cancel := s.withStoreTimeout(r.Context())
	defer cancel()
	count, err := s.registry.removeOfKey(ctx, sub.key, string(sub.ID))
	return removed{count}, err
}
