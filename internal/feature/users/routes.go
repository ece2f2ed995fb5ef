package users

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"unicode/utf8"

	"gopush/internal/access/auth"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/web"
)

const maxUsersPerRequest = 10_000

// A Describer returns the response to GET /v1/users/{user}, which adds the user's connections to
// the status.
type Describer func(context.Context, Status, Gaps) (any, error)

// Routes returns the routes under /v1/users, for the admin listeners.
func (s *Service) Routes(describe Describer, eraser Eraser) []web.Route {
	h := handlers{s, describe, eraser}
	return []web.Route{
		{Pattern: "POST /v1/users/online", Backend: true, Right: auth.Read, Serve: h.serveOnline},
		// The path above takes precedence over /v1/users/{user}. The next two routes keep GET and
		// DELETE working for a user whose ID is "online".
		{Pattern: "GET /v1/users/online", Backend: true, Right: auth.Read, HasShortAnswer: true, JSON: forUserOnline(h.serveDetails)},
		{Pattern: "DELETE /v1/users/online", Backend: true, Audit: "erase a user", JSON: forUserOnline(h.serveErase)},
		{Pattern: "GET /v1/users/{user}", Backend: true, Right: auth.Read, HasShortAnswer: true, JSON: forUser(h.serveDetails)},
		{Pattern: "DELETE /v1/users/{user}/connections", Backend: true, Audit: "disconnect a user", JSON: forUser(h.serveDisconnect)},
		{Pattern: "DELETE /v1/users/{user}/tokens", Backend: true, Audit: "revoke a user's tokens", JSON: forUser(h.serveRevoke)},
		{Pattern: "DELETE /v1/users/{user}", Backend: true, Audit: "erase a user", JSON: forUser(h.serveErase)},
	}
}

type handlers struct {
	service  *Service
	describe Describer
	eraser   Eraser
}

// forUser returns a handler that calls serve with the user in the path.
func forUser(serve func(r *http.Request, user string) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		response, err := serve(r, r.PathValue("user"))
		return response, toWebError(err)
	}
}

// forUserOnline is like forUser, for the user whose ID is "online".
func forUserOnline(serve func(r *http.Request, user string) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		r.SetPathValue("user", "online") // The audit log reads it, too.
		return forUser(serve)(r)
	}
}

// toWebError gives a status and a code to the errors that package web does not know.
func toWebError(err error) error {
	switch {
	case errors.Is(err, message.ErrUser):
		return &web.Error{Status: http.StatusBadRequest, Code: "bad_user", Message: err.Error()}
	case errors.Is(err, ErrTooManyRevocations):
		return &web.Error{Status: http.StatusConflict, Code: "too_many_revocations", Message: err.Error()}
	}
	return err
}

func (h handlers) serveOnline(w http.ResponseWriter, r *http.Request) error {
	if _, err := web.ParseQuery(r); err != nil {
		return err
	}
	var request struct {
		Users []string `json:"users"`
	}
	if err := web.ReadJSON(w, r, &request); err != nil {
		return err
	}
	switch count := len(request.Users); {
	case request.Users == nil:
		return web.BadBody(`the body must list the users, as in {"users":["42","43"]}`)
	case count > maxUsersPerRequest:
		return &web.Error{Status: http.StatusRequestEntityTooLarge, Code: "too_large", Message: fmt.Sprintf("the body lists %d users, and the limit is %d", count, maxUsersPerRequest)}
	}
	statuses, err := h.service.Statuses(r.Context(), request.Users)
	if err != nil {
		return toWebError(err)
	}
	web.SendJSON(w, statuses.encode())
	return nil
}

func (h handlers) serveDetails(r *http.Request, user string) (any, error) {
	if _, err := web.ParseQuery(r); err != nil {
		return nil, err
	}
	if err := message.CheckUser(user); err != nil {
		return nil, err
	}
	statuses, err := h.service.Statuses(r.Context(), []string{user})
	if err != nil {
		return nil, err
	}
	status := statuses.Users[0]
	if !h.service.ErasedAt(user).IsZero() {
		if status.IsErasurePending, err = h.eraser.IsPending(r.Context(), user); err != nil {
			return nil, err
		}
	}
	return h.describe(r.Context(), status, statuses.Gaps)
}

func (h handlers) serveDisconnect(r *http.Request, user string) (any, error) {
	q, err := web.ParseQuery(r, "client", "code", "text")
	if err != nil {
		return nil, err
	}
	// An empty value probably comes from an unset variable in the caller's script. It must not
	// close all connections.
	if q.Has("client") && q.Get("client") == "" {
		return nil, web.BadParameter("client is empty; leave it out to close all connections of the user")
	}
	code, err := parseCloseCode(q)
	if err != nil {
		return nil, err
	}
	return h.service.Disconnect(r.Context(), Selection{User: user, Client: q.Get("client"), Code: code})
}

func parseCloseCode(q url.Values) (gateway.CloseCode, error) {
	if !q.Has("code") && !q.Has("text") {
		return gateway.CloseCode{}, nil
	}
	code, err := strconv.Atoi(q.Get("code"))
	if err != nil || code < gateway.MinCloseCode || code > gateway.MaxCloseCode {
		return gateway.CloseCode{}, web.BadParameter("code is a number from %d to %d, and text requires it", gateway.MinCloseCode, gateway.MaxCloseCode)
	}
	text := q.Get("text")
	if len(text) > gateway.MaxCloseTextBytes || !utf8.ValidString(text) {
		return gateway.CloseCode{}, web.BadParameter("text is at most %d bytes of UTF-8", gateway.MaxCloseTextBytes)
	}
	return gateway.CloseCode{Code: code, Text: text}, nil
}

func (h handlers) serveRevoke(r *http.Request, user string) (any, error) {
	if _, err := web.ParseQuery(r); err != nil {
		return nil, err
	}
	// The corresponding route for keys revokes only the token in its body. A caller that sends a
	// body here probably expects the same, so refuse instead of revoking all tokens.
	if r.ContentLength != 0 {
		return nil, web.BadBody("this path revokes all tokens of the user, and takes no body")
	}
	return h.service.Revoke(r.Context(), user)
}

func (h handlers) serveErase(r *http.Request, user string) (any, error) {
	if _, err := web.ParseQuery(r); err != nil {
		return nil, err
	}
	// A caller that sends a body probably expects it to limit what is erased.
	if r.ContentLength != 0 {
		return nil, web.BadBody("this path erases all data of the user, and takes no body")
	}
	erased, err := h.eraser.Erase(r.Context(), user)
	if errors.Is(err, message.ErrUnavailable) && !errors.Is(err, message.ErrUnknown) {
		// The usual text says that nothing was stored, but some steps may have succeeded.
		return nil, &web.Error{
			Status: http.StatusServiceUnavailable, Code: "unavailable", Header: map[string]string{"Retry-After": "1"},
			Message: "the erasure is incomplete, so repeat it later: " + err.Error(),
		}
	}
	return erased, err
}
