package auth

import (
	"fmt"
	"slices"
	"strings"

	"gopush/internal/message"
	"gopush/internal/namespace"
)

// The settings personal and require_owner refuse a key that names no user. The usual cause of such
// a key is a URL whose "#" was not escaped. In a namespace with require_owner, for example:
//
//	have an owner:  "orders:#17"  "orders:#17,18"
//	lack one:       "orders:"     "orders:#"       "orders:#,"

const noOwnerText = "its namespace sets personal or require_owner, so the key must end in # and a user's ID; in a URL, write # as %23"

// LacksOwner reports whether the setting personal or require_owner refuses key. It does not
// allocate.
func (a *Access) LacksOwner(key string) bool { return a.lacksOwner(key, a.Namespaces.For(key)) }

func (a *Access) lacksOwner(key string, policy *namespace.Policy) bool {
	if !policy.RequiresOwner && !policy.IsPersonal {
		return false
	}
	if owner, isPersonal := a.personalOwner(key); isPersonal {
		return owner == ""
	}

	// Any other key must list at least one user after its last "#". That counts only if the
	// settings make "#" a marker in this key, and not an ordinary character.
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
func (a *Access) CheckOwner(key string) error { return a.CheckOwnerWith(key, a.Namespaces.For(key)) }

// CheckOwnerWith is like CheckOwner, for a caller that already has the policy of key.
func (a *Access) CheckOwnerWith(key string, policy *namespace.Policy) error {
	if a.lacksOwner(key, policy) {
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
	// A personal prefix ends in "#". So it equals key+"#" if it begins with key and is one byte
	// longer.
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

	// The prefix may be that of any namespace, personal or not, or one of the personal prefixes.
	for prefix := range a.Namespaces.All() {
		if name, isMarked := strings.CutSuffix(prefix, "#"); isMarked && name == key {
			return true
		}
	}
	return a.IsCutOff(key)
}
