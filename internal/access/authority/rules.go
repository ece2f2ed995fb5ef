package authority

import (
	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// This file turns a grant.Request into an auth.Query for each right that it needs. Package auth
// knows the settings. The rules here add what only the request knows:
//
//   - whether its client is listed, which means that a backend has chosen it as a subscriber, and
//   - what kind of caller that is (r.Rules, whose values the package comment explains).
//
// Verdicts are ordered, and a request gets the lowest verdict of its actions:
//
//	Denied < NeedsToken < AskBackend < Allowed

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

// UsesToken reports whether a token for the key would change any verdict for the client of r. That
// includes an untrusted client: one without a credential that reaches a local-only node through a
// proxy.
func (a *Authority) UsesToken(r grant.Request) bool {
	return a.isStranger(&r) || a.Access().UsesToken(queryOf(&r, auth.Subscribe))
}

// queryOf returns the query that asks whether the client of r may perform the action.
func queryOf(r *grant.Request, action auth.Action) auth.Query {
	isConnected := r.Rules == grant.Connected
	return auth.Query{
		Action:        action,
		Key:           r.Key,
		User:          r.EntitledUser(),
		Proof:         r.Proof(),
		WithRules:     isConnected, // The setting "rules" applies only to these clients.
		IsConnected:   isConnected,
		IsForwarded:   r.IsForwarded,
		IsSubscribed:  r.IsSubscribed,
		AllowsPublish: r.Credential.AllowsPublish,
	}
}

// decide returns the verdict for one action of r. It has the rules that take precedence over the
// key's namespace. The first rule that returns a verdict decides.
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

	verdict := decideByNamespace(access, r, q)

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

	// A listed client can read a key wherever a token for that key can.
	withToken := q
	withToken.Proof = message.TokenProof
	return r.IsListed() && access.Decide(withToken) == auth.Allowed
}

// decideByNamespace returns what the key's namespace says about q, which is a query of r.
//
// A request with grant.AnyProtocol, such as an acknowledgement, accompanies a subscription whose
// protocol the node does not know. So it may subscribe and read wherever any protocol would let the
// same client do so.
func decideByNamespace(access *auth.Access, r *grant.Request, q auth.Query) auth.Verdict {
	isAnyProtocol := r.Rules == grant.AnyProtocol
	if isAnyProtocol && q.Action == auth.Subscribe {
		return access.DecideAnyProtocol(q)
	}

	q.Proof = validProof(access, q)
	if isAnyProtocol && q.Action == auth.History && access.ShowsHistoryToConnection(q, r.IsListed()) {
		return auth.Allowed
	}
	return access.Decide(q)
}

// validProof returns what the proof of q is worth with the current settings.
//
// An answer of the subscribe hook can outlive the rule that asked for it. For example, a reload may
// change subscribe = "backend" to "token", and the answer must then not pass for a token. Such an
// outdated answer says only who the client is. This applies only to new access: the answer of a
// client that is subscribed already keeps its worth.
func validProof(access *auth.Access, q auth.Query) message.Proof {
	isAnswer := q.Proof == message.BackendProof
	if !isAnswer || q.IsSubscribed {
		return q.Proof
	}

	// The answer still counts if the hook would be asked about this action, or about subscribing.
	withoutAnswer := q
	withoutAnswer.Proof = message.IdentityProof
	subscribe := withoutAnswer
	subscribe.Action = auth.Subscribe
	if access.Decide(withoutAnswer) == auth.AskBackend || access.Class(subscribe) == namespace.Backend {
		return message.BackendProof
	}
	return message.IdentityProof
}
