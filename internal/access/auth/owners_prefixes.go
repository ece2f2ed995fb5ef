package auth

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The owner of a key is the one user to whom it belongs. The methods in this file report whether
// the keys of each configured prefix have owners, by passing a made-up key with the prefix to
// OwnerOf.

// sampleSuffix turns a prefix into a key that has the policy of this prefix, and names one user.
// sampleName is a zero byte, which keeps the key from matching a longer prefix.
const sampleSuffix = sampleName + "#user"

// OwnershipRules returns a text that changes whenever a change of settings may change the results
// of OwnerOf. It ignores the keys of apps, and is empty if no other key can have an owner.
//
// Nobody parses the text. The index of each user's keys compares its hash, and scans the store
// again if that has changed.
func (a *Access) OwnershipRules() string {
	var rules strings.Builder
	if a.PersonalPrefix != "" {
		fmt.Fprintf(&rules, "%q: personal_key_prefix\n", a.PersonalPrefix)
	}
	var owned []string // the prefixes whose keys have an owner
	for prefix, policy := range a.Namespaces.All() {
		owner, isPersonal := a.OwnerOf(prefix + sampleSuffix)
		if owner != "" {
			owned = append(owned, prefix)
		}
		// If the keys of "orders:" have owners, "orders:all:" gets a line too, because its keys may
		// be shared. The prefixes come in byte order, so "orders:" is already in owned.
		if hasAnyPrefix(prefix, owned) {
			fmt.Fprintf(&rules, "%q: %q %t %t %q\n", prefix, owner, isPersonal, policy.IsInbox, a.Namespaces.Separator())
		}
	}
	return rules.String()
}

// KeptPrefixes returns the prefixes with the setting require_owner whose keys an erasure keeps,
// even if they name only the erased user. It omits a prefix that begins with a returned one.
//
// The setting only makes a key name a user. For example, "chat:#ada" satisfies it. But if other
// users may subscribe to that key too, it does not belong to ada, and outlives her erasure.
func (a *Access) KeptPrefixes() (prefixes []string) {
	for prefix, policy := range a.Namespaces.All() {
		key := prefix + sampleSuffix
		owner, _ := a.OwnerOf(key)
		namesUser := !a.LacksOwner(key)
		isKept := policy.RequiresOwner && namesUser && owner == ""
		if isKept && !hasAnyPrefix(prefix, prefixes) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// KeptKeysWarning returns the warning about the result of KeptPrefixes, or "" if that is empty.
func KeptKeysWarning(prefixes []string) string {
	if len(prefixes) == 0 {
		return ""
	}
	var quoted []string
	for _, prefix := range prefixes {
		quoted = append(quoted, strconv.Quote(prefix))
	}
	return "an erasure keeps the keys that begin with " + strings.Join(quoted, " or ") +
		", because with require_owner, a key may belong to several users; if each key has one user, set personal = true in its namespace"
}

func hasAnyPrefix(text string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}
