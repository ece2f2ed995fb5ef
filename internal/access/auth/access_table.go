package auth

import (
	"fmt"

	"gopush/internal/namespace"
)

// Rights names the classes of clients that may use the keys of a prefix, indexed by Action.
// A class that the prefix inherits is followed by its origin, as in `users (from "")`.
type Rights [numBasicActions]string

// RightsOf returns the rights for the keys that begin with prefix. It ignores personal keys, and
// the markers "$" and "#" within keys. With withRules, the rights are those of clients to which the
// setting "rules" applies, such as Centrifuge clients.
func (a *Access) RightsOf(prefix string, withRules bool) (rights Rights) {
	policy := a.Namespaces.For(prefix)
	for action := range numBasicActions {
		permission := a.permissionFor(Query{Action: action, Key: prefix, WithRules: withRules})
		rights[action] = permission.Class.String()

		// Only a class that the settings give has an origin. The node's default has none.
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
