// Package authority has the one procedure that gives a client access to a key: Authority.Grant.
// Protocols and features only collect credentials, and describe them in a grant.Claim.
//
//	Claim ─> removed? ─> banned? ─> expired or withdrawn? ─> the namespace's rules ─┬─> Grant
//	  ^                                                                             ├─> refusal
//	  └──────────────── the answer of the subscribe hook <─ Ask <─ ErrAsk <─────────┘
//
// Package clients and the Redis keyring hold the credentials. Hooks have their own workers, so a
// slow backend cannot delay reads of the store or the admission of other clients.
//
// # How access ends
//
// A request in progress fails, because its grant.Grant calls the same procedure again whenever it
// is used: after the store has answered, before a write, and when the gateway subscribes.
//
// A subscription keeps no grant, so that a delivery checks nothing. These files end it:
//
//   - gateway/tokens.go, when a token or a hook's answer expires. For the connections and hooks of
//     the Centrifuge protocol, clients/expiry.go does so.
//   - channel/kick.go, when a token is revoked or a key's clients are kicked.
//   - clients/recheck.go, when a reload changes the rules or withdraws a signing key.
//   - feature/users/revoke.go, when a user is banned or erased.
//   - clients/control.go, when a user is removed from a key.
//   - gateway/fence.go, when the node loses its serving lease.
package authority

import (
	"context"
	"fmt"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/message/grant"
)

// ErrAsk means that a hook must decide about a claim: the publish hook for grant.Publish, and
// otherwise the subscribe hook. To a caller that cannot ask, it is a refusal.
var ErrAsk = fmt.Errorf("%w", auth.ErrNotAllowed)

// Authority implements grant.Issuer. All fields are required, and must not change once it is in
// use. It is safe for concurrent use, and only the methods with a context block.
type Authority struct {
	Access   func() *auth.Access // returns the current access rules
	JWT      *auth.JWT
	Hooks    *hooks.Client
	Removals *grant.Removals
	// IsBanned reports whether a ban applies to a credential with the given Unix time of issue.
	IsBanned func(user string, issuedAt int64) bool
}

// Stamp implements grant.Issuer.
func (a *Authority) Stamp() grant.Stamp { return a.Removals.Stamp() }

// Grant implements grant.Issuer. Its error may be ErrAsk.
func (a *Authority) Grant(c grant.Claim) (_ grant.Grant, err error) {
	switch {
	case c.Rules == grant.Backend:
		return grant.ForBackend(c.Key), nil
	case a.Removals.Affect(&c):
		return grant.Grant{}, grant.ErrRemoved
	case c.Pass.User() != "" && a.IsBanned(c.Pass.User(), c.Pass.Bearer.IssuedAt):
		return grant.Grant{}, auth.ErrRevoked
	case c.Signer != 0 && !a.JWT.Trusts(auth.Signer(c.Signer)):
		return grant.Grant{}, auth.ErrWithdrawn
	}

	if c.Pass, err = a.JWT.Confirm(c.Pass); err != nil {
		return grant.Grant{}, err
	}

	switch verdict := a.Verdict(c); {
	case verdict == auth.AskBackend:
		return grant.Grant{}, ErrAsk
	case verdict != auth.Allowed:
		return grant.Grant{}, a.Access().Refusal(c.Key, verdict)
	case c.Need&grant.Resume != 0 && !a.MayResume(c):
		return grant.Grant{}, auth.ErrResume
	}
	return grant.New(a, c), nil
}

// MayBeRevoked reports whether the token of c must be verified again, because a removal after
// c.Since may concern it, or because its signing key has been withdrawn.
func MayBeRevoked(issuer grant.Issuer, c grant.Claim) bool {
	c.Need = 0 // The access rules do not matter here.
	_, err := issuer.Grant(c)

	// The tag of a registered token can match a withdrawn signer by chance, and would do so again
	// after every verification.
	isWithdrawn := err == auth.ErrWithdrawn && !auth.IsRegistered(c.Pass)
	return err == grant.ErrRemoved || isWithdrawn
}

// A Question has what the subscribe hook gets in addition to a claim.
type Question struct {
	From  hooks.Caller
	Token string // is sent only if the claim's pass does not identify the client
	Data  []byte
}

// Resolve is like Grant, but asks the subscribe hook if that is needed.
func (a *Authority) Resolve(ctx context.Context, c grant.Claim, q Question) (grant.Grant, error) {
	g, err := a.Grant(c)
	if err == ErrAsk {
		g, _, err = a.Ask(ctx, c, q)
	}
	return g, err
}

// Ask asks the subscribe hook about c, and then calls Grant with the answer as the credential. It
// also returns the errors of hooks.Client.Subscribe.
func (a *Authority) Ask(ctx context.Context, c grant.Claim, q Question) (grant.Grant, hooks.Subscribed, error) {
	if b := c.Pass.Bearer; b != nil {
		q.From.User, q.From.Meta, q.Token = b.User, b.Meta, ""
	}
	answer, err := a.Hooks.Subscribe(ctx, q.From, hooks.SubscribeRequest{Key: c.Key, Token: q.Token, Data: q.Data})
	if err != nil {
		return grant.Grant{}, answer, err
	}
	c.Pass, c.ForceRecovery = a.JWT.BackendPass(c.Pass, answer.Expires), answer.Override.ForceRecovery
	g, err := a.Grant(c)
	return g, answer, err
}

// Approve asks the publish hook about a message of the client of c. It returns an error unless the
// hook accepts the message, and the client may publish both before and after the call.
func (a *Authority) Approve(ctx context.Context, c grant.Claim, from hooks.Caller, data []byte) (hooks.Published, error) {
	c.IsApproved = true
	g, err := a.Grant(c)
	if err != nil {
		return hooks.Published{}, err
	}
	return grant.Use(g, grant.Publish, func(key string) (hooks.Published, error) { return a.Hooks.Publish(ctx, from, key, data) })
}
