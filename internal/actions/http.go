package actions

import (
	"context"
	"errors"
	"net/http"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/access/hooks"
	"gopush/internal/base/fair"
	"gopush/internal/base/trust"
	"gopush/internal/feature/positions"
	"gopush/internal/feature/users"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/web"
)

// HTTP obtains the grants for single requests to public listeners. All fields are required. Its
// methods may block, and return the errors of Guard.Authorize and of authority.Authority.Resolve.
// With the grant, a request gets the memory for its answer; see web.ReserveAnswer.
type HTTP struct {
	Guard    *Guard
	Gateway  *gateway.Gateway
	Users    *users.Service
	Receipts *positions.Service
	// CheckLease returns an error while the node may not serve clients.
	CheckLease func() error
}

// Subscriber returns the grant of a client that may subscribe to key, with any protocol. It is for
// requests that accompany a subscription, such as acknowledgements.
//
// The hooks get the cookies of r, so the caller must have checked the origin of the request.
func (h *HTTP) Subscriber(r *http.Request, key string) (grant.Grant, error) {
	return h.admitSubscriber(r, key, grant.Subscribe)
}

// StreamReader is like Subscriber, but the client must also be allowed to resume.
func (h *HTTP) StreamReader(r *http.Request, key string) (grant.Grant, error) {
	return h.admitSubscriber(r, key, grant.Subscribe|grant.Resume)
}

func (h *HTTP) admitSubscriber(r *http.Request, key string, need grant.Rights) (grant.Grant, error) {
	ctx, q := r.Context(), h.question(r, web.ClientToken(r))
	q.From.Headers = h.Guard.Hooks.Forwarded(r)
	request := h.request(r, key, need).Under(grant.AnyProtocol)
	if err := h.Guard.identifyClient(ctx, &request, q); err != nil {
		return grant.Grant{}, err
	}
	g, err := h.Guard.Resolve(ctx, request, q)
	if err == nil {
		err = web.ReserveAnswer(r, key)
	}
	if err == nil && request.Credential.User() != "" {
		err = h.hold(ctx, g)
	}
	return g, err
}

// hold is called for a request that may store something for the user of g. A removal of that user
// from the key then waits until ctx ends. hold also brings the node's knowledge of bans and
// removals up to date, in case the node was frozen during the request.
func (h *HTTP) hold(ctx context.Context, g grant.Grant) error {
	if err := h.Users.CatchUp(ctx); err != nil {
		return err
	}
	// The identity may come from the connect hook, which package auth does not report as accepted.
	identity := g.Credential().Bearer
	if !h.Users.Accept(identity.User, identity.IssuedAt) {
		return auth.ErrRevoked
	}
	context.AfterFunc(ctx, h.Receipts.Hold(g.Key(), identity.User))
	return h.Receipts.CatchUp(ctx)
}

// History returns the grant of a client that may read the stored messages of key.
//
// The hooks get no cookies from such a request. Any web page can send it with a script element,
// without an Origin header, and read the answer (JSONP).
func (h *HTTP) History(r *http.Request, key, token string) (grant.Grant, error) {
	return h.admitReader(r, key, token, grant.History)
}

// Presence is like History, for the members of key.
func (h *HTTP) Presence(r *http.Request, key, token string) (grant.Grant, error) {
	return h.admitReader(r, key, token, grant.Presence)
}

func (h *HTTP) admitReader(r *http.Request, key, token string, need grant.Rights) (g grant.Grant, err error) {
	if err := h.CheckLease(); err != nil {
		return g, err
	}

	request := h.request(r, key, need).Under(grant.Legacy)
	switch {
	case need == grant.Presence: // A list of keys gives no right to their members.
		request.Credential, err = h.Guard.authorizeUnlisted(r.Context(), key, h.Guard.readToken(token))
	case !h.Guard.Access().HasOpenHistory(key), h.Guard.Access().IsLocalOnly:
		request.Credential, err = h.Guard.Authorize(r.Context(), key, token)
	}

	if err == nil {
		g, err = h.Guard.Resolve(r.Context(), request, h.question(r, token))
	}
	needsTokenForKey := errors.Is(err, auth.ErrKind) || err == message.ErrToken
	if needsTokenForKey && need == grant.Presence && h.Guard.IsConnectionToken(token) {
		err = auth.ErrNoPresence
	}
	if err != nil {
		h.Guard.Log.Debug("token refused", "key", key, "err", err)
		return g, err
	}
	return g, web.ReserveAnswer(r, key)
}

// request describes the sender of r, before its credential is known.
func (h *HTTP) request(r *http.Request, key string, need grant.Rights) grant.Request {
	request := grant.NewRequest(message.Credential{}, key, need, h.Guard.Stamp())
	request.IsForwarded = trust.FromRequest(r).IsForwarded()
	return request
}

func (h *HTTP) question(r *http.Request, token string) authority.Question {
	return authority.Question{From: hooks.Caller{Transport: "http", Address: fair.AddressOf(h.Gateway.ClientOf(r).Addr())}, Token: token}
}

// identifyClient checks the client's token, or asks the connect hook, and puts the result into r.
func (g *Guard) identifyClient(ctx context.Context, r *grant.Request, q authority.Question) (err error) {
	if q.Token == "" && g.connectHookDecides(r.Key, q.From) {
		connection, err := g.askConnect(ctx, q.From, r.Key)
		g.useConnection(r, connection, g.JWT.ConnectionCredential(connection))
		return err
	}

	_, err = g.verifyToken(ctx, r, g.readToken(q.Token))
	return err
}

// connectHookDecides reports whether the connect hook must identify a client without a token.
func (g *Guard) connectHookDecides(key string, from hooks.Caller) bool {
	if !g.Hooks.Has(hooks.Connect) || g.Access().IsSealed(key) {
		return false
	}
	// If the request has headers for the hook, such as a cookie, the hook can identify the client
	// and grant it any key.
	if from.Headers != "" {
		return true
	}
	return !g.Allows(key, message.Credential{}) && g.userCouldSubscribe(key)
}

// User returns the connection credential of a request that concerns a user, and no key. That is a
// connection token or an answer of the connect hook. A token for one key is refused. The result has
// no user if the client is anonymous.
//
// The hook gets the cookies of r, so the caller must have checked the origin of the request.
func (h *HTTP) User(r *http.Request) (credential message.Credential, err error) {
	ctx, q := r.Context(), h.question(r, web.ClientToken(r))
	// As for a connection, a node without keys for JWTs leaves the decision to the hook.
	ignoresTokens := !h.Guard.JWT.Enabled() && !h.Guard.Access().ChecksTokens
	isLeftToHook := q.Token == "" || ignoresTokens
	switch {
	case h.Guard.IsConnectionToken(q.Token):
		credential, err = h.Guard.identify(ctx, &sentToken{Text: q.Token})
	case isLeftToHook && h.Guard.Hooks.Has(hooks.Connect):
		q.From.Headers = h.Guard.Hooks.Forwarded(r)
		var connection *auth.Connection
		connection, err = h.Guard.askConnect(ctx, q.From)
		credential = h.Guard.JWT.ConnectionCredential(connection)
	case q.Token != "":
		err = &web.Error{Status: http.StatusForbidden, Code: "token", Message: "this path needs a connection token, which names a user and no key"}
	}
	if err != nil || credential.User() == "" {
		return credential, err
	}

	if err := h.Users.CatchUp(ctx); err != nil {
		return credential, err
	}
	credential, err = h.Guard.JWT.Confirm(credential)
	if err == nil && !h.Users.Accept(credential.User(), credential.Bearer.IssuedAt) {
		err = auth.ErrRevoked
	}
	return credential, err
}
