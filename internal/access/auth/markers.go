package auth

import (
	"strings"

	"gopush/internal/namespace"
)

// As in Centrifugo, the markers "$" and "#" reserve a key for certain clients. A key that begins
// with "$" is reserved for clients with a token for it, unless the prefix that grants the right
// begins with "$" too. A key such as "name#17,18" is reserved for the listed users, and for clients
// with a token for it.
const (
	privateMarker = namespace.PrivateMarker
	usersMarker   = '#'
)

// marker says what the markers of a key mean for a client.
type marker uint8

const (
	unmarked marker = iota // the key is not reserved for anybody
	listed                 // the key lists the client's user
	excluded               // the key is reserved for other clients
)

// markerFor returns what the key of q means for its client, in a namespace with
// namespace.MarkersDefault. The permission is the result of Access.permissionFor.
func (a *Access) markerFor(q Query, policy *namespace.Policy, permission namespace.Permission) marker {
	// If namespaces have a separator, the lookup of a policy skips a leading "$". So "$inbox:a#7" has
	// the policy of "inbox:", but is still reserved for clients with a token. Only such a key can
	// lack the prefix of its own policy, which is how the next line recognizes it.
	isMarkedPersonalKey := policy.IsPersonal && !strings.HasPrefix(q.Key, policy.PersonalFrom.Prefix)
	if isMarkedPersonalKey && !a.IgnoreMarkers {
		return excluded
	}

	// A personal key ends in a single user ID, even if that ID contains "," or "#".
	if owner, isPersonal := a.personalOwner(q.Key); isPersonal {
		if q.isFrom(owner) {
			return listed
		}
		return excluded
	}

	if !a.markersApply(q, policy, permission.Class) {
		return unmarked
	}

	// A prefix that begins with "$" is meant for the marked keys, so its permission holds for them.
	if strings.HasPrefix(q.Key, privateMarker) && !strings.HasPrefix(permission.Prefix, privateMarker) {
		return excluded
	}
	return usersMarkerOf(q.Key, q.User)
}

// markersApply reports whether the markers in the key of q restrict the given class, which is the
// one that may perform the action of q.
func (a *Access) markersApply(q Query, policy *namespace.Policy, class namespace.Class) bool {
	if a.IgnoreMarkers {
		return false
	}

	// Markers restrict every class, except for the defaults for reading.
	isConfigured := configuredPermission(policy, q.Action, q.WithRules).Class != namespace.Unset
	if isConfigured || q.Action == Publish {
		return true
	}

	// Of those defaults, they restrict only Everybody, and only for a client that can have a user.
	return class == namespace.Everybody && a.HasUsers && a.expectsIdentity(q)
}

// expectsIdentity reports whether the client of q is expected to identify itself, even for a key
// that everybody may read.
func (a *Access) expectsIdentity(q Query) bool {
	// Such a client identifies itself when it connects.
	if q.WithRules {
		return true
	}

	// With IsLocalOnly, a client behind a proxy is refused unless it has a token. The node thus seems
	// protected, so one user's token must not give access to the keys of other users.
	return q.IsForwarded && a.IsLocalOnly
}

// subscriberMarker returns what the key of q means for a client that wants to subscribe, in a
// namespace whose setting markers is not namespace.MarkersDefault.
func subscriberMarker(q Query, markers namespace.Markers) marker {
	if strings.HasPrefix(q.Key, privateMarker) {
		return excluded
	}
	if markers == namespace.MarkersUsers {
		return usersMarkerOf(q.Key, q.User)
	}
	return unmarked
}

// usersMarkerOf returns what the marker "#" in key means for user.
func usersMarkerOf(key, user string) marker {
	at := strings.LastIndexByte(key, usersMarker)
	if at < 0 {
		return unmarked
	}
	for name := range strings.SplitSeq(key[at+1:], ",") {
		if name == user && user != "" {
			return listed
		}
	}
	return excluded
}

// ReservedFor returns the users for whom key is reserved: the owner of a personal key, or the users
// after the marker "#". It returns nil for any other key.
func (a *Access) ReservedFor(key string) []string {
	if owner, isPersonal := a.personalOwner(key); isPersonal {
		return []string{owner}
	}
	if at := strings.LastIndexByte(key, usersMarker); at >= 0 && a.hasUsersMarker(key) {
		return strings.Split(key[at+1:], ",")
	}
	return nil
}

// hasUsersMarker reports whether "#" has a meaning in key.
func (a *Access) hasUsersMarker(key string) bool {
	markers := a.Namespaces.For(key).Markers
	if markers == namespace.MarkersDefault {
		return !a.IgnoreMarkers
	}
	return markers == namespace.MarkersUsers
}
