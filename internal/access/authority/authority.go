// Package authority has the one procedure that gives a client access to a key: Authority.Grant.
// Protocols and features only collect credentials, and describe them in a grant.Request.
//
//	Request ─> removed? ─> banned? ─> expired or withdrawn? ─> the namespace's rules ─┬─> Grant
//	  ^                                                                               ├─> refusal
//	  └────────────────── the answer of the subscribe hook <─ Ask <─ ErrAsk <─────────┘
//
// Package actions and the Redis keyring hold the credentials. Hooks have their own workers, so a
// slow backend cannot delay reads of the store or the admission of other clients.
//
// The package uses these terms:
//
//   - A removal is the record of a recent event that ends access, such as the revocation of a token.
//     See grant.Removals.
//   - A client is listed if a backend has chosen it as a subscriber of the key, for example in the
//     claim "channels" of its connection token.
//   - A visitor has no registered token, on a node with auth = token. It may be anybody who has
//     opened a public page.
//   - A stranger has no credential, and comes through a proxy to a node that is open only to its own
//     machine.
//
// The field Rules of a request says what kind of caller has made it:
//
//	grant.PerKey       a client that sends a credential with each key
//	grant.Legacy       the same, but legacy_history may let it read without a token
//	grant.Connected    a client that identifies itself once per connection, as in Centrifuge
//	grant.AnyProtocol  a client whose subscription may use any protocol, as with an acknowledgement
//	grant.Signed       a client of a Pusher app, which that protocol has already checked
//	grant.Backend      a caller with an API key, to which no rule applies
//
// # How access ends
//
// A request in progress fails, because its grant.Grant calls the same procedure again whenever it
// is used: after the store has answered, before a write, and when the gateway subscribes.
//
// A subscription keeps no grant, so that a delivery checks nothing. These files end it:
//
//   - gateway/tokens.go, when a token or a hook's answer expires. For the connections and hooks of
//     the Centrifuge protocol, actions/expiry.go does so.
//   - channel/kick.go, when a token is revoked or a key's clients are kicked.
//   - actions/recheck.go, when a reload changes the rules or withdraws a signing key.
//   - feature/users/revoke.go, when a user is banned or erased.
//   - actions/control.go, when a user is removed from a key.
//   - gateway/fence.go, when the node loses its serving lease.
package authority

import (
	"context"
	"fmt"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// ErrAsk means that a hook must decide about a request: the publish hook for grant.Publish, and
// otherwise the subscribe hook. To a caller that cannot ask, it is a refusal. So it has the text of
// auth.ErrNotAllowed and wraps that error, but is a value of its own, which == tells apart.
var ErrAsk = fmt.Errorf("%w", auth.ErrNotAllowed)

// ErrVisitor refuses grant.SharedGroups to a client that may otherwise read the key.
var ErrVisitor = fmt.Errorf("%w: consumer groups need a token with a user, or a registered token", message.ErrToken)

// Authority implements grant.Issuer. All fields but OnStranger are required, and must not change
// once it is in use. It is safe for concurrent use, and only the methods with a context block.
type Authority struct {
	Access   func() *auth.Access // returns the current access rules
	JWT      *auth.JWT
	Hooks    *hooks.Client
	Removals *grant.Removals
	// IsBanned reports whether a ban applies to a credential with the given Unix time of issue.
	IsBanned func(user string, issuedAt int64) bool
	// OnStranger is called when Grant refuses a stranger with grant.ErrForwarded. It must not block.
	OnStranger func()
}

// Stamp implements grant.Issuer.
func (a *Authority) Stamp() grant.Stamp { return a.Removals.Stamp() }

// Grant implements grant.Issuer. Its error may be ErrAsk.
func (a *Authority) Grant(r grant.Request) (grant.Grant, error) {
	if r.Rules == grant.Backend {
		return grant.ForBackend(r.Key), nil
	}

	// Whatever the rules say, the client's access must not have ended.
	if a.Removals.Affect(&r) {
		return grant.Grant{}, grant.ErrRemoved
	}
	if user := r.Credential.User(); user != "" && a.IsBanned(user, r.Credential.Bearer.IssuedAt) {
		return grant.Grant{}, auth.ErrRevoked
	}
	// A client can have two JWTs: r.Signer belongs to the token of its connection, and Confirm
	// checks its credential for the key.
	if a.JWT.IsWithdrawn(r.Signer) {
		return grant.Grant{}, auth.ErrWithdrawn
	}
	confirmed, err := a.JWT.Confirm(r.Credential)
	if err != nil {
		return grant.Grant{}, err
	}
	r.Credential = confirmed

	verdict := a.Verdict(r)
	if verdict == auth.Denied || verdict == auth.NeedsToken {
		return grant.Grant{}, a.Refusal(r, verdict)
	}

	// A member of a consumer group takes messages away from the other members, which may be the
	// backend's workers. Anybody can be a visitor, so not even a hook can allow a visitor to do that.
	needsGroups := r.Need&grant.SharedGroups != 0
	if needsGroups && a.isVisitor(&r) {
		return grant.Grant{}, ErrVisitor
	}

	if verdict == auth.AskBackend {
		return grant.Grant{}, ErrAsk
	}

	if a.isStranger(&r) {
		if a.OnStranger != nil {
			a.OnStranger()
		}
		return grant.Grant{}, grant.ErrForwarded
	}

	needsResume := r.Need&grant.Resume != 0
	if needsResume && !a.MayResume(r) {
		return grant.Grant{}, auth.ErrResume
	}
	return grant.New(a, r), nil
}

// isVisitor reports whether r has no registered token, although the node has auth = token. Such a
// client may be any visitor of a public page.
func (a *Authority) isVisitor(r *grant.Request) bool {
	return !r.Credential.IsRegistered() && !a.Access().OpenByDefault
}

// Refusal returns the error for the request r, which the verdict v has refused.
func (a *Authority) Refusal(r grant.Request, v auth.Verdict) error {
	access := a.Access()
	err := access.Refusal(r.Key, v)

	// Some frameworks put the user into another claim. Such a token is valid, but anonymous.
	hasJWT := r.Signer != 0 || r.Credential.Signer != 0
	hasAnonymousJWT := hasJWT && r.EntitledUser() == ""
	needsUser := access.ReservedFor(r.Key) != nil || access.Class(queryOf(&r, auth.Subscribe)) == namespace.Users
	if hasAnonymousJWT && needsUser {
		return fmt.Errorf("%w: %w", err, auth.ErrAnonymousJWT)
	}
	return err
}

// isStranger reports whether r comes through a proxy and has no credential, although the node is
// open only to its own machine.
func (a *Authority) isStranger(r *grant.Request) bool {
	if !r.IsForwarded || !a.Access().IsLocalOnly {
		return false
	}
	// A signer shows that the client has sent a valid JWT, even if the credential has no proof.
	// auth.OnlyBearer removes the proof if the key needs no token.
	return r.Rules != grant.Signed && r.Proof() == message.NoProof && r.Credential.Signer == 0
}

// MayBeRevoked reports whether the token of r must be verified again, because a removal after
// r.Since may concern it, or because its signing key has been withdrawn.
func MayBeRevoked(issuer grant.Issuer, r grant.Request) bool {
	r.Need = 0 // The access rules do not matter here.
	_, err := issuer.Grant(r)
	return err == grant.ErrRemoved || err == auth.ErrWithdrawn
}

// A Question holds what the subscribe hook needs to know besides the grant.Request.
type Question struct {
	From  hooks.Caller
	Token string // is sent only if the request's credential does not identify the client
	Data  []byte
}

// Resolve is like Grant, but asks the subscribe hook if that is needed.
func (a *Authority) Resolve(ctx context.Context, r grant.Request, q Question) (grant.Grant, error) {
	g, err := a.Grant(r)
	if err == ErrAsk {
		g, _, err = a.Ask(ctx, r, q)
	}
	return g, err
}

// Ask asks the subscribe hook about r, and then calls Grant with the answer as the credential. It
// also returns the errors of hooks.Client.Subscribe.
func (a *Authority) Ask(ctx context.Context, r grant.Request, q Question) (grant.Grant, hooks.Subscribed, error) {
	if b := r.Credential.Bearer; b != nil {
		q.From.User, q.From.Meta, q.Token = b.User, b.Meta, ""
	}
	answer, err := a.Hooks.Subscribe(ctx, q.From, hooks.SubscribeRequest{Key: r.Key, Token: q.Token, Data: q.Data})
	if err != nil {
		return grant.Grant{}, answer, err
	}

	r.Credential = a.JWT.AnswerCredential(r.Credential, answer.Expires)
	r.Credential.AllowsPublish = answer.Allow.Publish
	r.ForceRecovery = answer.Override.ForceRecovery
	g, err := a.Grant(r)
	return g, answer, err
}

// Approve asks the publish hook about a message of the client of r. It returns an error unless the
// hook accepts the message, and the client may publish both before and after the call.
func (a *Authority) Approve(ctx context.Context, r grant.Request, from hooks.Caller, data []byte) (hooks.Published, error) {
	// With IsApproved, Grant accepts a request that needs the hook, which is then asked below.
	r.IsApproved = true
	g, err := a.Grant(r)
	if err != nil {
		return hooks.Published{}, err
	}
	return grant.Use(g, grant.Publish, func(key string) (hooks.Published, error) { return a.Hooks.Publish(ctx, from, key, data) })
}
