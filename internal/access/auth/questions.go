package auth

import (
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// The methods in this file ask Decide about variants of a query: what could the same client do
// after subscribing, on another protocol, or with a token? Protocols differ in one way:
// the setting "rules" applies only to those whose clients identify themselves once per connection
// (Query.WithRules).

// MayResume reports whether a subscription may begin with stored messages. The query describes the
// subscriber, and its Action is ignored. The parameter "isRequested" means that the client has
// made the subscription itself and has asked to resume. The override is the value of force_recovery
// in the subscription's token or in the answer of a hook, or nil.
//
//	Override     | Namespace       | The subscription may resume
//	true         | any             | always
//	nil or false | ResumeDefault   | unless the operator has closed the history to the client
//	nil          | ResumeAlways    | always
//	false        | ResumeAlways    | as with ResumeHistory
//	nil or false | ResumeRequested | on request
//	nil or false | ResumeHistory   | on request, if the client may read the history
func (a *Access) MayResume(q Query, isRequested bool, override *bool) bool {
	if override != nil && *override {
		return true
	}

	mode := a.Namespaces.For(q.Key).Resume
	isTurnedOff := override != nil && !*override
	if mode == namespace.ResumeAlways && isTurnedOff {
		mode = namespace.ResumeHistory
	}

	// If the subscribe hook has admitted the client, the client's own request does not count.
	hasValidRequest := isRequested && q.Proof != message.BackendProof
	history := q.historyOfSubscriber()

	switch mode {
	case namespace.ResumeDefault:
		isHistoryChosen := a.permissionFor(history).LimitsResume
		return !isHistoryChosen || a.Decide(history) == Allowed
	case namespace.ResumeAlways:
		return true
	case namespace.ResumeRequested:
		return hasValidRequest
	default: // namespace.ResumeHistory
		return hasValidRequest && a.Decide(history) == Allowed
	}
}

// DecideAnyProtocol decides whether the client of q could subscribe with at least one protocol. It
// therefore considers the setting "rules", and the personal key to which the node itself subscribes
// a client, unless that key is sealed: closed to all clients.
func (a *Access) DecideAnyProtocol(q Query) Verdict {
	if a.isForOwnPersonalKey(q) && !a.IsSealed(q.Key) {
		return Allowed
	}
	return a.decideWithOrWithoutRules(q)
}

// decideWithOrWithoutRules returns the better of two verdicts: that for q, and that for the same
// client on a protocol that follows the setting "rules".
func (a *Access) decideWithOrWithoutRules(q Query) Verdict {
	withRules := q
	withRules.WithRules = true
	return max(a.Decide(q), a.Decide(withRules)) // A higher Verdict allows more.
}

// isForOwnPersonalKey reports whether q.Key is the personal key to which the node itself subscribes
// q.User, and the client has proved that it is that user.
func (a *Access) isForOwnPersonalKey(q Query) bool {
	return a.isSubscribedByServer(q) && q.Proof == message.IdentityProof
}

// ShowsHistoryToConnection reports whether the client of q could read the history of its key over
// a connection that identifies itself once. The parameter "isListed" means that the client's
// credential tells the node to subscribe it to the key. Such a subscription counts as a token.
func (a *Access) ShowsHistoryToConnection(q Query, isListed bool) bool {
	q.Action, q.WithRules = History, true
	if isListed || a.isForOwnPersonalKey(q) {
		q.Proof, q.IsSubscribed = message.TokenProof, true
	}
	return a.Decide(q) == Allowed
}

// UsesToken reports whether a token for the key of q changes any verdict for that client. It
// ignores the Action and the Proof of q.
func (a *Access) UsesToken(q Query) bool {
	withToken, withoutToken := q, q
	withToken.Proof = message.TokenProof
	withoutToken.Proof = message.NoProof
	for action := range numBasicActions {
		if a.Decide(withToken.with(action)) != a.Decide(withoutToken.with(action)) {
			return true
		}
	}
	return false
}
