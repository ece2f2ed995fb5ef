package auth

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gopush/internal/message"
)

const noOwnerText = "its namespace sets personal or require_owner, so the key must end in # and a user's ID; in a URL, write # as %23"

// OwnerOf returns the user who owns key, or "" if the key is shared or names nobody. The erasure of
// that user deletes the key. OwnerOf also reports whether the key is personal, which means that the
// access rules reserve it for its owner.
//
//	Key                          Setting                              Personal
//	inbox:acme#ada               personal = true                      yes
//	inbox:#ada                   personal_key_prefix                  yes
//	inbox:likes#ada              an inbox whose prefix ends in "#"    yes
//	inbox:orders#ada             none; see IsUndeclaredCategory       no
//	orders:#ada                  subscribe = users                    no
//	pusher:1:#server-to-user-7   a Pusher app                         no
//
// Each of these keys has an owner. A category is one of several inboxes of a user, such as
// "inbox:likes#ada". A namespace with its prefix, "inbox:likes#", declares the category.
//
// OwnerOf does not block, and allocates only for the user of an app.
func (a *Access) OwnerOf(key string) (user string, isPersonal bool) {
	// Every key with an owner has a "#", and namedUser and soleSubscriber rely on that.
	if strings.IndexByte(key, usersMarker) < 0 {
		return "", false
	}
	if owner, isPersonal := a.personalOwner(key); isPersonal {
		return owner, true
	}

	if a.Apps != nil {
		if appUser := a.Apps.UserOfKey(key); appUser != "" {
			return appUser, false
		}
	}

	// The operator has probably forgotten to declare this category, so it belongs to its user too.
	if a.IsUndeclaredCategory(key) && a.isBesideCategories(key) {
		return namedUser(key), false
	}
	return a.soleSubscriber(key), false
}

// namedUser returns the part of key after its last "#", which the access rules read as users. The
// key must contain that marker.
func namedUser(key string) string { return key[strings.LastIndexByte(key, usersMarker)+1:] }

// soleSubscriber returns the user that key names after "#", if the access rules let this user
// subscribe without a token for the key, and no other user. It returns "" otherwise, and if the
// namespace has personal = false. The key must contain "#".
func (a *Access) soleSubscriber(key string) string {
	user := namedUser(key)
	if strings.Contains(user, ",") || a.IsDeclaredShared(key) {
		return ""
	}

	admits := func(user string) bool {
		q := Query{Action: Subscribe, Key: key, User: user, Proof: message.IdentityProof, ignoresPattern: true}
		withoutRules := a.Decide(q)
		q.WithRules = true
		withRules := a.Decide(q)
		return max(withoutRules, withRules) >= AskBackend
	}
	const anybodyElse = sampleName
	if admits(user) && !admits(anybodyElse) {
		return user
	}
	return ""
}

// IsDeclaredShared reports whether the namespace of key has personal = false.
func (a *Access) IsDeclaredShared(key string) bool {
	policy := a.Namespaces.For(key)
	return policy.PersonalFrom.IsSet && !policy.IsPersonal
}

// personalOwner is the part of OwnerOf that concerns personal keys. It never allocates.
func (a *Access) personalOwner(key string) (user string, isPersonal bool) {
	policy := a.Namespaces.For(key)
	if policy.IsPersonal {
		// The user begins after the first "#", because a user's ID may contain further ones.
		_, user, isPersonal = strings.Cut(key, "#")
		return user, isPersonal
	}
	for _, prefix := range [...]string{a.PersonalPrefix, policy.PersonalPrefix} {
		if prefix != "" && strings.HasPrefix(key, prefix) {
			return key[len(prefix):], true
		}
	}
	return "", false
}

func (a *Access) isPersonal(key string) bool {
	_, isPersonal := a.personalOwner(key)
	return isPersonal
}

// OwnershipRules returns a text that changes whenever a change of settings may change the results
// of OwnerOf. It ignores the keys of apps, and is empty if no other key can have an owner.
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
		// Describe each owned prefix, and each longer prefix within it, because that may be an exception
		// whose keys are shared. The prefixes come in byte order, so the shorter one is already listed.
		if hasAnyPrefix(prefix, owned) {
			fmt.Fprintf(&rules, "%q: %q %t %t %q\n", prefix, owner, isPersonal, policy.IsInbox, a.Namespaces.Separator())
		}
	}
	return rules.String()
}

// sampleSuffix turns a prefix into a key that has the policy of this prefix, and names one user.
const sampleSuffix = sampleName + "#user"

func hasAnyPrefix(text string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// KeptPrefixes returns the prefixes with the setting require_owner whose keys an erasure keeps,
// even if they name only the erased user. It omits a prefix that begins with a returned one.
func (a *Access) KeptPrefixes() (prefixes []string) {
	for prefix, policy := range a.Namespaces.All() {
		key := prefix + sampleSuffix
		owner, _ := a.OwnerOf(key)
		// The key passes require_owner, because it names a user, but it does not belong to that user.
		isKept := policy.RequiresOwner && owner == "" && !a.LacksOwner(key)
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

// isSubscribedByServer reports whether q.Key is the personal key to which the node itself
// subscribes q.User.
func (a *Access) isSubscribedByServer(q Query) bool {
	owner, hasPrefix := strings.CutPrefix(q.Key, a.PersonalPrefix)
	return a.PersonalPrefix != "" && hasPrefix && q.isFrom(owner)
}

// PersonalKeys returns the valid personal keys that consist of a configured prefix and user,
// beginning with that of a.PersonalPrefix. With the setting personal, a user can have further keys.
func (a *Access) PersonalKeys(user string) (keys []string) {
	for _, prefix := range append([]string{a.PersonalPrefix}, a.Namespaces.PersonalPrefixes()...) {
		key := prefix + user
		// If one prefix begins with another, the key may belong to a different user.
		owner, isPersonal := a.OwnerOf(key)
		belongsToUser := isPersonal && owner == user
		if !belongsToUser || slices.Contains(keys, key) {
			continue
		}
		if err := message.CheckKey(key, message.MaxKeyBytes); err == nil {
			keys = append(keys, key)
		}
	}
	return keys
}

// IsPersonalInbox reports whether key is an inbox that belongs to one user.
func (a *Access) IsPersonalInbox(key string) bool {
	return a.Namespaces.For(key).IsInbox && a.isPersonal(key)
}

// IsSharedInbox reports whether key is an inbox, but not a personal key.
func (a *Access) IsSharedInbox(key string) bool {
	return a.Namespaces.For(key).IsInbox && !a.isPersonal(key)
}

// LacksOwner reports whether the setting personal or require_owner refuses key. It does not
// allocate.
func (a *Access) LacksOwner(key string) bool {
	if policy := a.Namespaces.For(key); !policy.RequiresOwner && !policy.IsPersonal {
		return false
	}
	if owner, isPersonal := a.personalOwner(key); isPersonal {
		return owner == ""
	}

	// Any other key must list at least one user, after a "#" that has this meaning.
	at := strings.LastIndexByte(key, usersMarker)
	listsUser := at >= 0 && strings.Trim(key[at+1:], ",") != ""
	return !listsUser || !a.hasUsersMarker(key)
}

// Refusal returns the error for the verdict v, which refuses key. The error is ErrNoOwner if key
// lacks a required owner, and otherwise v.Err().
func (a *Access) Refusal(key string, v Verdict) error {
	if a.LacksOwner(key) {
		return ErrNoOwner
	}
	return v.Err()
}

// CheckOwner returns the error for a backend that writes to a key which lacks its owner, and nil
// for other keys. The error wraps message.ErrKey.
func (a *Access) CheckOwner(key string) error {
	if a.LacksOwner(key) {
		return fmt.Errorf("%w: %q has no owner: %s", message.ErrKey, key, noOwnerText)
	}
	return nil
}

// IsCutOff reports whether key is what remains of a personal key in a URL whose "#" was not
// escaped. A client does not send the "#" and what follows it, so "inbox:#ada" arrives as "inbox:".
// IsCutOff is false if a is nil.
func (a *Access) IsCutOff(key string) bool {
	if a == nil {
		return false
	}
	// A personal prefix ends in "#". So it equals key+"#" if it begins with key and is one byte longer.
	isKeyAndMarker := func(prefix string) bool { return len(prefix) == len(key)+1 && strings.HasPrefix(prefix, key) }
	return isKeyAndMarker(a.PersonalPrefix) || slices.ContainsFunc(a.Namespaces.PersonalPrefixes(), isKeyAndMarker)
}

// IsSurelyCutOff reports whether key ends in ":", and is what remains of a prefix such as
// "orders:#" in a URL whose "#" was not escaped. Nobody means such a key, whereas "news" may well
// be a key alongside "news#". It is false if a is nil, and does not allocate.
func (a *Access) IsSurelyCutOff(key string) bool {
	if a == nil || !strings.HasSuffix(key, ":") {
		return false
	}
	for prefix := range a.Namespaces.All() {
		if name, isMarked := strings.CutSuffix(prefix, "#"); isMarked && name == key {
			return true
		}
	}
	return a.IsCutOff(key)
}

// IsUndeclaredCategory reports whether key is an inbox that names one user, but is not a personal
// key, because it has neither the setting personal nor a namespace that ends in "#". It is false if
// a is nil, and does not allocate.
func (a *Access) IsUndeclaredCategory(key string) bool {
	at := strings.LastIndexByte(key, usersMarker)
	namesOneUser := at >= 0 && !strings.Contains(key[at:], ",")
	if a == nil || !namesOneUser {
		return false
	}
	return a.IsSharedInbox(key) && a.hasUsersMarker(key)
}

// isBesideCategories reports whether key has the namespace from which personal keys inherit their
// settings, as "inbox:orders#42" does if "inbox:likes#" is a category. It does not allocate.
func (a *Access) isBesideCategories(key string) bool {
	policy := a.Namespaces.For(key)
	// Without its final "#", a personal prefix has the policy of the namespace above it.
	inherits := func(prefix string) bool {
		return prefix != "" && a.Namespaces.For(prefix[:len(prefix)-1]) == policy
	}
	return inherits(a.PersonalPrefix) || slices.ContainsFunc(a.Namespaces.PersonalPrefixes(), inherits)
}
