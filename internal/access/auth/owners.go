package auth

import (
	"fmt"
	"slices"
	"strings"

	"gopush/internal/message"
)

const noOwnerText = "require_owner is set, so the key must end in # and a user's ID; in a URL, write # as %23"

// OwnerOf returns the user whose personal key is key, and reports whether key is a personal key.
func (a *Access) OwnerOf(key string) (user string, isPersonal bool) {
	prefix := a.PersonalPrefix
	if prefix == "" || !strings.HasPrefix(key, prefix) {
		prefix = a.Namespaces.For(key).PersonalPrefix
	}
	if prefix == "" || !strings.HasPrefix(key, prefix) {
		return "", false
	}
	return key[len(prefix):], true
}

// isSubscribedByServer reports whether r.Key is the personal key to which the node itself
// subscribes r.User.
func (a *Access) isSubscribedByServer(r Request) bool {
	owner, hasPrefix := strings.CutPrefix(r.Key, a.PersonalPrefix)
	return a.PersonalPrefix != "" && hasPrefix && owner == r.User && owner != ""
}

// PersonalKeys returns the valid personal keys of user, beginning with that of a.PersonalPrefix.
func (a *Access) PersonalKeys(user string) (keys []string) {
	for _, prefix := range append([]string{a.PersonalPrefix}, a.Namespaces.PersonalPrefixes()...) {
		key := prefix + user
		// If one prefix begins with another, the key may belong to a different user.
		owner, isPersonal := a.OwnerOf(key)
		if isPersonal && owner == user && !slices.Contains(keys, key) && message.CheckKey(key, message.MaxKeyBytes) == nil {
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

// LacksOwner reports whether the setting require_owner refuses key. It does not allocate.
func (a *Access) LacksOwner(key string) bool {
	if !a.Namespaces.For(key).RequiresOwner {
		return false
	}
	if owner, isPersonal := a.OwnerOf(key); isPersonal {
		return owner == ""
	}
	at := strings.LastIndexByte(key, usersMarker)
	return at < 0 || !a.hasUsersMarker(key) || strings.Trim(key[at+1:], ",") == ""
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
// escaped. It is false if a is nil.
func (a *Access) IsCutOff(key string) bool {
	matches := func(prefix string) bool { return len(prefix) == len(key)+1 && strings.HasPrefix(prefix, key) }
	return a != nil && (matches(a.PersonalPrefix) || slices.ContainsFunc(a.Namespaces.PersonalPrefixes(), matches))
}

// IsUndeclaredCategory reports whether key is an inbox that names one user, but is not a personal
// key, because its prefix has no namespace. It is false if a is nil, and does not allocate.
func (a *Access) IsUndeclaredCategory(key string) bool {
	at := strings.LastIndexByte(key, usersMarker)
	if a == nil || at < 0 || strings.Contains(key[at:], ",") {
		return false
	}
	return a.IsSharedInbox(key) && a.hasUsersMarker(key)
}

// IsBesideCategories reports whether key has the namespace from which personal keys inherit their
// settings, as "inbox:orders#42" does if "inbox:likes#" is a category. It does not allocate.
func (a *Access) IsBesideCategories(key string) bool {
	policy := a.Namespaces.For(key)
	inherits := func(prefix string) bool {
		return prefix != "" && a.Namespaces.For(prefix[:len(prefix)-1]) == policy
	}
	return inherits(a.PersonalPrefix) || slices.ContainsFunc(a.Namespaces.PersonalPrefixes(), inherits)
}
