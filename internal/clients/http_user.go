package clients

import (
	"net/http"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/message"
	"gopush/internal/web"
)

// User returns the connection credential of a request that concerns a user, and no key. That is a
// connection token or an answer of the connect hook. A token for one key is refused. The result has
// no user if the client is anonymous.
//
// The hook gets the cookies of r, so the caller must have checked the origin of the request.
func (h *HTTP) User(r *http.Request) (pass message.VerifiedToken, err error) {
	ctx, q := r.Context(), h.question(r, web.ClientToken(r))
	switch {
	case h.Guard.IsConnectionToken(q.Token):
		pass, err = h.Guard.identify(ctx, q.Token)
	// As for a connection, a node without keys for JWTs leaves the decision to the hook.
	case h.Guard.Hooks.Has(hooks.Connect) && (q.Token == "" || !h.Guard.JWT.Enabled() && !h.Guard.Access().ChecksTokens):
		q.From.Headers = h.Guard.Hooks.Forwarded(r)
		var connection *auth.Connection
		connection, err = h.Guard.askConnect(ctx, q.From)
		pass = h.Guard.JWT.IdentityPass(connection)
	case q.Token != "":
		err = &web.Error{Status: http.StatusForbidden, Code: "token", Message: "this path needs a connection token, which names a user and no key"}
	}
	if err != nil || pass.User() == "" {
		return pass, err
	}
	if err := h.Users.CatchUp(ctx); err != nil {
		return pass, err
	}
	if pass, err = h.Guard.JWT.Confirm(pass); err == nil && !h.Users.Accept(pass.User(), pass.Bearer.IssuedAt) {
		err = auth.ErrRevoked
	}
	return pass, err
}
