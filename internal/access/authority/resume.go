package authority

import (
	"gopush/internal/access/auth"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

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

	// Without the setting resume, the right to the history is enough. Access.MayResume knows only the
	// namespace, but decide can also give that right, for example to a listed client.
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
	// A Connected client, such as a Centrifuge SDK, says whether it wants to resume. If it is listed,
	// the node has subscribed it, so it has requested nothing.
	if r.Rules == grant.Connected {
		return r.AsksToResume && !r.IsListed()
	}

	// Any other client counts as asking, unless it may subscribe only because it is listed. It then
	// has the rights of Centrifuge's server-side subscriptions.
	isOnlyListed := r.IsListed() && access.Decide(queryOf(r, auth.Subscribe)) != auth.Allowed
	return !isOnlyListed
}

// resumeOverride returns r.ForceRecovery if it applies, and otherwise nil. It can take the right to
// resume away from any client, but can give that right only to a Connected client.
func resumeOverride(r *grant.Request) *bool {
	givesRight := r.ForceRecovery != nil && *r.ForceRecovery
	if givesRight && r.Rules != grant.Connected {
		return nil
	}
	return r.ForceRecovery
}
