package auth

import (
	"slices"
	"strings"

	"gopush/internal/message"
)

// A personal key is reserved for one user, whose ID follows a "#". There are three ways to make
// keys personal:
//
//	Setting                                      Key                User
//	personal = true in the namespace "inbox:"    inbox:acme#ada     ada
//	personal_key_prefix = "inbox:#"              inbox:#ada         ada
//	an inbox with the prefix "inbox:likes#"      inbox:likes#ada    ada

// personalOwner reports whether key is personal, and returns its user. It never allocates.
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

// IsDeclaredShared reports whether the namespace of key has personal = false.
func (a *Access) IsDeclaredShared(key string) bool {
	policy := a.Namespaces.For(key)
	return policy.PersonalFrom.IsSet && !policy.IsPersonal
}
