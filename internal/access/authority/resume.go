package authority

import (
	"gopush/internal/access/auth"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// To resume is to begin a subscription with stored messages. Access.MayResume applies the
// namespace's setting resume, and this file works out its two inputs: whether the client asks to
// resume, and whether a backend overrides the setting. Both depend on the kind of client:
//
//   - A Signed client belongs to a Pusher app, whose protocol has verified its signature.
//   - A Connected client identifies itself once per connection, as in Centrifuge's protocol.
//   - A client is also "listed" if a backend has chosen it as a subscriber of the key, for example in
//     the claim "channels" of its token.

// MayResume reports whether the subscriber of r has the right grant.Resume. Like Verdict, it gives
// no access.
func (a *Authority) MayResume(r grant.Request) bool {
	// The protocol of an app has applied its own rules.
	if r.Rules == grant.Signed {
		return true
	}

	access := a.Access()
	q := queryOf(&r, auth.Subscribe)
	if access.MayResume(q, asksToResume(access, &r), resumeOverride(&r)) {
		return true
	}

	// Without the setting resume, the right to the history is enough. Access.MayResume knows only
	// the namespace, but decide can also give that right, for example to a listed client.
	if access.Namespaces.For(r.Key).Resume != namespace.ResumeDefault {
		return false
	}
	subscribed := r
	subscribed.IsSubscribed = true
	return decide(access, &subscribed, auth.History) == auth.Allowed
}

// asksToResume reports whether the client of r counts as having made the subscription itself, with
// the request to resume.
func asksToResume(access *auth.Access, r *grant.Request) bool {
	// A Connected client, such as a Centrifuge SDK, says whether it wants to resume. If it is
	// listed, the node has subscribed it, so it has requested nothing.
	if r.Rules == grant.Connected {
		return r.AsksToResume && !r.IsListed()
	}

	// Any other client counts as asking, unless it may subscribe only because it is listed. It then
	// has the rights of Centrifuge's server-side subscriptions.
	isOnlyListed := r.IsListed() && access.Decide(queryOf(r, auth.Subscribe)) != auth.Allowed
	return !isOnlyListed
}

// resumeOverride returns the value of force_recovery from the client's token or the subscribe hook,
// or nil if none applies. False applies to any client, but true only to a Connected one.
func resumeOverride(r *grant.Request) *bool {
	givesRight := r.ForceRecovery != nil && *r.ForceRecovery
	if givesRight && r.Rules != grant.Connected {
		return nil
	}
	return r.ForceRecovery
}
