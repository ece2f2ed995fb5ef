package auth

import (
	"slices"
	"strings"

	"gopush/internal/message"
)

// OwnerOf returns the user who owns key, or "" if the key is shared or names nobody. The erasure of
// that user deletes the key. OwnerOf also reports whether the key is personal, which means that the
// access rules reserve it for its owner. There are four kinds of keys with an owner:
//
//	Kind                                            Example
//	a personal key                                  inbox:#ada
//	a user's own channel in a Pusher app            pusher:1:#server-to-user-7
//	an undeclared category beside declared ones     inbox:orders#ada
//	a key to which only one user may subscribe      orders:#ada, with subscribe = users
//
// An inbox is a key in a namespace with the setting inbox. A category is one of several inboxes of
// a user, such as "inbox:likes#ada". A namespace with the prefix "inbox:likes#" declares that
// category, and so makes its keys personal.
//
// OwnerOf does not block, and allocates only for the user of an app.
func (a *Access) OwnerOf(key string) (user string, isPersonal bool) {
	at := strings.LastIndexByte(key, usersMarker)
	if at < 0 {
		return "", false // Every key with an owner has a "#".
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
	named := key[at+1:]
	if a.IsUndeclaredCategory(key) && a.isBesideCategories(key) {
		return named, false
	}

	// A key that lists several users is shared, and so is every key with personal = false.
	isShared := strings.Contains(named, ",") || a.IsDeclaredShared(key)
	if !isShared && a.isSoleSubscriber(named, key) {
		return named, false
	}
	return "", false
}

// IsUndeclaredCategory reports whether key is an inbox that looks personal, but is not. For
// example, "inbox:orders#ada" names one user, but is personal only with the setting personal or
// with a namespace "inbox:orders#". It is false if a is nil, and does not allocate.
func (a *Access) IsUndeclaredCategory(key string) bool {
	if a == nil {
		return false
	}
	at := strings.LastIndexByte(key, usersMarker)
	namesOneUser := at >= 0 && !strings.Contains(key[at:], ",")
	return namesOneUser && a.IsSharedInbox(key) && a.hasUsersMarker(key)
}

// isBesideCategories reports whether the namespace of key is the parent of a personal prefix. For
// example, "inbox:orders#42" has the namespace "inbox:", which is the parent of "inbox:likes#". It
// does not allocate.
func (a *Access) isBesideCategories(key string) bool {
	policy := a.Namespaces.For(key)
	isChild := func(personalPrefix string) bool {
		if personalPrefix == "" {
			return false
		}
		// Without its final "#", the prefix no longer matches itself, and gets its parent's policy.
		withoutMarker := personalPrefix[:len(personalPrefix)-1]
		return a.Namespaces.For(withoutMarker) == policy
	}
	return isChild(a.PersonalPrefix) || slices.ContainsFunc(a.Namespaces.PersonalPrefixes(), isChild)
}

// isSoleSubscriber reports whether the access rules let user, and no other user, subscribe to key
// without a token for the key.
func (a *Access) isSoleSubscriber(user, key string) bool {
	const anybodyElse = sampleName
	return a.admitsUser(user, key) && !a.admitsUser(anybodyElse, key)
}

// admitsUser reports whether user may subscribe to key on any protocol without a token for the key,
// at least if the subscribe hook agrees.
func (a *Access) admitsUser(user, key string) bool {
	q := Query{Action: Subscribe, Key: key, User: user, Proof: message.IdentityProof, ignoresPattern: true}
	verdict := a.decideWithOrWithoutRules(q)
	return verdict == Allowed || verdict == AskBackend
}
