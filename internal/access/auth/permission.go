package auth

import (
	"strings"

	"gopush/internal/namespace"
)

// Class returns the class of clients that may perform the action of q on its key, ignoring the
// markers "$" and "#" in the key. The result is never namespace.Unset.
func (a *Access) Class(q Query) namespace.Class {
	return a.permissionFor(q).Class
}

// permissionFor returns the permission that applies to q: the one that the settings give, and
// otherwise the node's default. The action of q must not be Count, which uses the permission of
// another action (actionForCount).
func (a *Access) permissionFor(q Query) namespace.Permission {
	// Only an app's own clients publish to its keys; see Apps.
	if isOfApp, _ := a.appKey(q.Key); isOfApp && q.Action == Publish {
		return namespace.Permission{Class: namespace.Nobody}
	}

	policy := a.Namespaces.For(q.Key)
	if configured := configuredPermission(policy, q.Action, q.WithRules); configured.Class != namespace.Unset {
		return *configured
	}
	return namespace.Permission{Class: a.defaultClass(q, policy)}
}

// configuredPermission returns what the settings say about an action, which must not be Count. The
// class is namespace.Unset if they say nothing.
//
// A policy has a second set of permissions that includes the setting "rules". That set is for
// clients that identify themselves once per connection, as Centrifuge clients do (Query.WithRules).
func configuredPermission(policy *namespace.Policy, action Action, withRules bool) *namespace.Permission {
	all := &policy.Access
	if withRules {
		all = &policy.WithRules
	}

	switch action {
	case Subscribe:
		return &all.Subscribe
	case Publish:
		return &all.Publish
	case History:
		return &all.History
	case Presence:
		return &all.Presence
	}
	panic("auth: the action has no permission of its own")
}

// defaultClass returns the class for q if the settings give none. The first matching row decides:
//
//	Action               Case                                      Class
//	Publish              the client's credential allows it         Token
//	Publish, Presence    any other                                 Nobody
//	Subscribe, History   a personal key                            Users
//	Subscribe, History   auth = token (not OpenByDefault)          Token
//	Subscribe, History   a key with "$", and Query.WithRules       Token
//	Subscribe, History   any other                                 Everybody
func (a *Access) defaultClass(q Query, policy *namespace.Policy) namespace.Class {
	if q.Action == Publish && a.isWriterByCredential(q) {
		return namespace.Token
	}
	if q.Action == Publish || q.Action == Presence {
		return namespace.Nobody
	}

	// The first test also covers a key of a personal namespace that names no user.
	if policy.IsPersonal || a.isPersonal(q.Key) {
		return namespace.Users
	}

	isMarkedPrivate := q.WithRules && strings.HasPrefix(q.Key, privateMarker)
	if !a.OpenByDefault || isMarkedPrivate {
		return namespace.Token
	}
	return namespace.Everybody
}

// isWriterByCredential reports whether the backend has allowed the client of q to publish. No
// credential lets a client write in the name of another user, to that user's personal key.
func (a *Access) isWriterByCredential(q Query) bool {
	owner, isPersonal := a.personalOwner(q.Key)
	isKeyOfOtherUser := isPersonal && !q.isFrom(owner)
	return q.AllowsPublish && !isKeyOfOtherUser
}
