package authority

import (
	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// rights has the right that each auth.Action needs.
var rights = [...]grant.Rights{
	auth.Subscribe: grant.Subscribe, auth.Publish: grant.Publish, auth.History: grant.History,
	auth.Presence: grant.Presence, auth.Count: grant.Count,
}

// Verdict returns what the access rules say about c, apart from grant.Resume. It gives no access,
// and does not check the credential. Callers use it to choose a credential, or to find the
// subscriptions that a reload has forbidden.
func (a *Authority) Verdict(c grant.Claim) auth.Verdict {
	access, verdict := a.Access(), auth.Allowed
	for action, right := range rights {
		if c.Need&right != 0 {
			verdict = min(verdict, decide(access, &c, auth.Action(action)))
		}
	}
	return verdict
}

// UsesToken reports whether a token for the key would change any verdict for the client of c.
func (a *Authority) UsesToken(c grant.Claim) bool {
	return a.Access().UsesToken(requestOf(&c, auth.Subscribe))
}

// MayResume reports whether the subscriber of c has the right grant.Resume. Like Verdict, it gives
// no access.
func (a *Authority) MayResume(c grant.Claim) bool {
	access, r := a.Access(), requestOf(&c, auth.Subscribe)
	switch c.Rules {
	case grant.Signed:
		return true
	case grant.Connected:
		return access.MayResume(r, c.AsksToResume && !c.IsListed, c.ForceRecovery)
	}
	if c.ForceRecovery != nil && *c.ForceRecovery {
		c.ForceRecovery = nil // For the other clients, an override can only take the right away.
	}
	// If only a backend's list admits the client, it cannot ask to resume, as in Centrifuge's
	// server-side subscriptions.
	return access.MayResume(r, !c.IsListed || access.Decide(r) == auth.Allowed, c.ForceRecovery)
}

func requestOf(c *grant.Claim, action auth.Action) auth.Query {
	isConnected := c.Rules == grant.Connected
	return auth.Query{
		Action: action, Key: c.Key, User: c.EntitledUser(), Proof: c.Proof(),
		WithRules: isConnected, IsConnected: isConnected, IsSubscribed: c.IsSubscribed,
	}
}

func decide(access *auth.Access, c *grant.Claim, action auth.Action) auth.Verdict {
	r := requestOf(c, action)
	switch {
	case access.IsSealed(c.Key):
		return auth.Denied
	case c.Rules == grant.Signed, c.IsListed && action == auth.Subscribe:
		return auth.Allowed
	case c.Rules == grant.Legacy && action == auth.History && access.HasOpenHistory(c.Key):
		return auth.Allowed
	// A reload has begun to require a credential, so the hook would no longer be asked.
	case access.RequiresTokens && !r.IsConnected && auth.IsOnlyAnAnswer(c.Pass):
		return auth.NeedsToken
	case c.Rules == grant.AnyProtocol && action == auth.Subscribe:
		return access.DecideAnyProtocol(r)
	case isAnswerOutdated(access, r):
		r.Proof = message.IdentityProof
	}

	verdict := access.Decide(r)
	if c.Rules == grant.AnyProtocol && action == auth.History && access.ShowsHistoryToConnection(r, c.IsListed) {
		return auth.Allowed
	}
	if verdict == auth.AskBackend && action == auth.Publish && c.IsApproved {
		return auth.Allowed
	}
	return verdict
}

// isAnswerOutdated reports whether the credential of r is an answer of the subscribe hook, and a
// reload has since replaced that hook by another rule. Such an answer must not open a key that now
// needs a token.
func isAnswerOutdated(access *auth.Access, r auth.Query) bool {
	if r.Proof != message.BackendProof || r.IsSubscribed {
		return false
	}
	r.Proof = message.IdentityProof
	if access.Decide(r) == auth.AskBackend {
		return false
	}
	r.Action = auth.Subscribe
	return access.Class(r) != namespace.Backend
}
