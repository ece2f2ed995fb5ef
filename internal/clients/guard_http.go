package clients

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/base/fair"
	"gopush/internal/message"
)

// CheckClient returns an error unless the client that sent r and token may subscribe to key, with
// any protocol. It is for HTTP requests that accompany a subscription, such as acknowledgements. It
// may block.
//
// The hooks get the cookies of r, so the caller must have checked the origin of the request.
func (g *Guard) CheckClient(r *http.Request, address fair.Address, key, token string) (auth.Admitted, error) {
	ctx, from := r.Context(), hooks.Caller{Transport: "http", Address: address, Headers: g.Hooks.Forwarded(r)}
	c, err := g.identifyClient(ctx, from, key, token)
	if err != nil {
		return auth.Admitted{}, err
	}
	switch verdict := g.Access().DecideAnyProtocol(c.Standing(key)); verdict {
	case auth.Allowed:
		return c, nil
	case auth.AskBackend:
		var options auth.Options
		c.Pass, options, err = g.AskSubscribe(ctx, from, key, token, c.Pass)
		c.ForceRecovery = options.Override.ForceRecovery
		return c, err
	default:
		return auth.Admitted{}, verdict.Err()
	}
}

// identifyClient checks the client's token, or asks the connect hook.
func (g *Guard) identifyClient(ctx context.Context, from hooks.Caller, key, token string) (c auth.Admitted, err error) {
	connected := func(connection *auth.Connection) auth.Admitted {
		return auth.Admitted{Pass: g.JWT.IdentityPass(connection), IsListed: slices.Contains(connection.Channels, key)}
	}
	if token == "" && g.connectHookDecides(key, from) {
		connection, err := g.askConnect(ctx, from, key)
		return connected(connection), err
	}
	if g.IsConnectionToken(token) {
		connection, err := g.JWT.Connection(ctx, token)
		if c = connected(&connection); err == nil && g.Access().DecideAnyProtocol(c.Standing(key)) == auth.Allowed {
			return c, nil
		}
		// Tell the client to get a new token, unless the key is open. Authorize decides all other
		// cases.
		if errors.Is(err, auth.ErrExpired) && !g.Allows(key, message.VerifiedToken{}) {
			return c, err
		}
	}
	pass, err := g.Authorize(ctx, key, token)
	return auth.Admitted{Pass: pass}, err
}

// connectHookDecides reports whether the connect hook must identify a client without a token.
func (g *Guard) connectHookDecides(key string, from hooks.Caller) bool {
	if !g.Hooks.Has(hooks.Connect) || g.IsSealed(key) {
		return false
	}
	// If the request has headers for the hook, such as a cookie, the hook can identify the client and
	// grant it any key.
	return from.Headers != "" || !g.Allows(key, message.VerifiedToken{}) && g.userCouldSubscribe(key)
}

// ReadRequest is an HTTP request for the stored messages or the presence of a key.
type ReadRequest struct {
	Action     auth.Action // auth.History or auth.Presence
	Key, Token string
	Address    fair.Address
	// IsOpen allows reading the history without a token, if no namespace covers the key. The
	// setting legacy_history = open has this effect.
	IsOpen bool
}

// CheckRead returns an error unless the client may read what it asks for. Otherwise it returns
// the client's user, if that is known. It may block.
//
// The hooks get no cookies from such a request. Any web page can send it with a script element,
// without an Origin header, and read the answer (JSONP).
func (g *Guard) CheckRead(ctx context.Context, r ReadRequest) (user string, err error) {
	if a := g.Access(); r.IsOpen && r.Action == auth.History && a.IsDefault(r.Key) && !a.IsSealed(r.Key) {
		return "", nil
	}
	pass, err := g.Authorize(ctx, r.Key, r.Token)
	if err == nil {
		pass, err = g.admitReader(ctx, r, pass)
	}
	if err != nil {
		g.Log.Debug("token refused", "key", r.Key, "err", err)
	}
	return pass.User(), err
}

func (g *Guard) admitReader(ctx context.Context, r ReadRequest, pass message.VerifiedToken) (_ message.VerifiedToken, err error) {
	verdict := g.Decide(r.Action, r.Key, pass)
	if verdict != auth.AskBackend {
		return pass, verdict.Err()
	}
	pass, _, err = g.AskSubscribe(ctx, hooks.Caller{Transport: "http", Address: r.Address}, r.Key, r.Token, pass)
	return pass, err
}
