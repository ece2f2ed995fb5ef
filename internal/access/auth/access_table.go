package auth

import (
	"fmt"

	"gopush/internal/namespace"
)

// Rights names the classes of clients that may use the keys of a prefix, indexed by Action.
// A class that the prefix inherits is followed by its origin, as in `users (from "")`.
type Rights [numBasicActions]string

// RightsOf returns the rights for the keys that begin with prefix. It ignores markers and personal
// keys.
func (a *Access) RightsOf(prefix string, withRules bool) (rights Rights) {
	policy := a.Namespaces.For(prefix)
	for action := range numBasicActions {
		permission := a.permissionFor(Query{Action: action, Key: prefix, WithRules: withRules})
		rights[action] = permission.Class.String()

		isConfigured := configuredPermission(policy, action, withRules).Class != namespace.Unset
		isInherited := isConfigured && permission.Prefix != prefix
		if isInherited && permission.Class != namespace.Nobody {
			rights[action] += fmt.Sprintf(" (from %q)", permission.Prefix)
		}
	}

	if policy.HidesHistory {
		rights[History] = "off"
	}
	if !policy.KeepsPresence {
		rights[Presence] = "off"
	}
	return rights
}
