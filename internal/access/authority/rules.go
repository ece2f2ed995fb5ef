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

// Verdict returns what the access rules say about r, apart from grant.Resume. It gives no access,
// and does not check the credential. Callers use it to choose a credential, or to find the
// subscriptions that a reload has forbidden.
func (a *Authority) Verdict(r grant.Request) auth.Verdict {
	access, verdict := a.Access(), auth.Allowed
	for action, right := range rights {
		if r.Need&right != 0 {
			verdict = min(verdict, decide(access, &r, auth.Action(action)))
		}
	}
	return verdict
}

// UsesToken reports whether a token for the key would change any verdict for the client of r.
func (a *Authority) UsesToken(r grant.Request) bool {
	return a.isStranger(&r) || a.Access().UsesToken(queryOf(&r, auth.Subscribe))
}

// MayResume reports whether the subscriber of r has the right grant.Resume. Like Verdict, it gives
// no access.
func (a *Authority) MayResume(r grant.Request) bool {
	access := a.Access()
	if mayResumeByKindOfClient(access, r) {
		return true
	}

	// Without the setting resume, the right to the history is enough, whichever rule gives it.
	r.IsSubscribed = true
	return access.Namespaces.For(r.Key).Resume == namespace.ResumeDefault && decide(access, &r, auth.History) == auth.Allowed
}

// mayResumeByKindOfClient calls auth.Access.MayResume with arguments that depend on r.Rules:
//
//	Rules       The client counts as asking to resume      r.ForceRecovery applies
//	Signed      (it may always resume)
//	Connected   if it has asked, and is not listed         always
//	any other   unless it is admitted only as listed       only if it is false
func mayResumeByKindOfClient(access *auth.Access, r grant.Request) bool {
	q := queryOf(&r, auth.Subscribe)
	switch r.Rules {
	case grant.Signed:
		return true
	case grant.Connected:
		// A listed client has not made the subscription itself, so it has requested nothing.
		isRequested := r.AsksToResume && !r.IsListed()
		return access.MayResume(q, isRequested, r.ForceRecovery)
	}

	// For the other clients, an override can only take the right away, so "true" is dropped.
	override := r.ForceRecovery
	if override != nil && *override {
		override = nil
	}

	// If only a backend's list admits the client, it cannot ask to resume, as in Centrifuge's
	// server-side subscriptions.
	isOnlyListed := r.IsListed() && access.Decide(q) != auth.Allowed
	return access.MayResume(q, !isOnlyListed, override)
}

func queryOf(r *grant.Request, action auth.Action) auth.Query {
	isConnected := r.Rules == grant.Connected
	return auth.Query{
		Action: action, Key: r.Key, User: r.EntitledUser(), Proof: r.Proof(),
		WithRules: isConnected, IsConnected: isConnected, IsForwarded: r.IsForwarded, IsSubscribed: r.IsSubscribed,
		AllowsPublish: r.Credential.AllowsPublish,
	}
}

// decide has the rules that depend on how a client has connected, or on more than the strength of
// its credential. It leaves all other requests to auth.Access.Decide. The order matters: the first
// rule that returns a verdict decides.
func decide(access *auth.Access, r *grant.Request, action auth.Action) auth.Verdict {
	// Not even a backend can open a sealed key to a client.
	if access.IsSealed(r.Key) {
		return auth.Denied
	}

	// The protocol of an app has applied its own rules.
	if r.Rules == grant.Signed {
		return auth.Allowed
	}

	// The backend has chosen this subscriber, so the namespace does not matter.
	if action == auth.Subscribe && r.IsListed() {
		return auth.Allowed
	}

	q := queryOf(r, action)
	if action == auth.History && opensHistory(access, r, q) {
		return auth.Allowed
	}

	// The subscribe hook has admitted a client that had no credential. If the node requires one now,
	// the settings have been reloaded since, and the hook would no longer be asked about this client.
	hasOnlyAnAnswer := r.Credential.Kind == message.BareHookAnswer && !q.IsConnected
	if hasOnlyAnAnswer && access.RequiresTokens {
		return auth.NeedsToken
	}

	// A request with AnyProtocol, such as an acknowledgement, accompanies a subscription whose
	// protocol the node does not know.
	if r.Rules == grant.AnyProtocol && action == auth.Subscribe {
		return access.DecideAnyProtocol(q)
	}

	// An outdated answer of the hook says only who the client is.
	if isAnswerOutdated(access, q) {
		q.Proof = message.IdentityProof
	}

	// A request with AnyProtocol may also read the history that the connection of its subscription
	// could read.
	accompaniesReader := r.Rules == grant.AnyProtocol && action == auth.History
	if accompaniesReader && access.ShowsHistoryToConnection(q, r.IsListed()) {
		return auth.Allowed
	}

	verdict := access.Decide(q)

	// With IsApproved, the caller asks the publish hook itself; see Authority.Approve.
	isLeftToCaller := action == auth.Publish && r.IsApproved
	if verdict == auth.AskBackend && isLeftToCaller {
		return auth.Allowed
	}
	return verdict
}

// opensHistory reports whether r may read the history although its credential is no token for the
// key. The query q describes that read.
func opensHistory(access *auth.Access, r *grant.Request, q auth.Query) bool {
	// The clients of gopush-cluster send no token to /1/msg/get.
	if r.Rules == grant.Legacy && access.HasOpenHistory(r.Key) {
		return true
	}

	// A listed key can be read wherever a token for that key can.
	q.Proof = message.TokenProof
	return r.IsListed() && access.Decide(q) == auth.Allowed
}

// isAnswerOutdated reports whether the credential of q is an answer of the subscribe hook, and a
// reload has since replaced that hook by another rule. Such an answer must not open a key that now
// needs a token.
func isAnswerOutdated(access *auth.Access, q auth.Query) bool {
	if q.Proof != message.BackendProof || q.IsSubscribed {
		return false
	}

	// The answer still counts if the hook would be asked about this action, or about subscribing.
	q.Proof = message.IdentityProof
	if access.Decide(q) == auth.AskBackend {
		return false
	}
	q.Action = auth.Subscribe
	return access.Class(q) != namespace.Backend
}
