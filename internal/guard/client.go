package guard

import (
	"net/http"

	"gopush/internal/auth"
	"gopush/internal/fair"
	"gopush/internal/hooks"
	"gopush/internal/message"
)

// CheckClient returns an error unless the client that sent r and token may subscribe to key. It is
// for HTTP requests that accompany a subscription, such as acknowledgements, and applies the same
// rules as Review applies to the subscription. It may block.
//
// The hooks get the cookies of r, so the caller must have checked the origin of the request.
func (g *Guard) CheckClient(r *http.Request, address fair.Address, key, token string) (message.VerifiedToken, error) {
	ctx, from := r.Context(), hooks.Caller{Transport: "http", Address: address, Headers: g.Hooks.Forwarded(r)}
	var (
		pass message.VerifiedToken
		err  error
	)
	if token == "" && g.connectHookDecides(key, from) {
		q := question{guard: g, from: from, connectKeys: []string{key}}
		q.connect(ctx)
		pass, err = q.identity, q.connectErr
	} else {
		pass, err = g.Authorize(ctx, key, token)
	}
	if err != nil {
		return message.VerifiedToken{}, err
	}
	verdict := g.Decide(auth.Subscribe, key, pass)
	if verdict != auth.AskBackend {
		return pass, verdict.Err()
	}
	pass, _, err = g.AskSubscribe(ctx, from, key, token, pass)
	return pass, err
}

// connectHookDecides reports whether the connect hook must identify a client without a token.
func (g *Guard) connectHookDecides(key string, from hooks.Caller) bool {
	if !g.Hooks.Has(hooks.Connect) {
		return false
	}
	if g.Allows(key, message.VerifiedToken{}) {
		return from.Headers != ""
	}
	return g.userCouldSubscribe(key)
}
