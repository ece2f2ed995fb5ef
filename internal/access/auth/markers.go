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
// namespace.MarkersDefault. The last two parameters are the results of Access.permissionFor.
func (a *Access) markerFor(q Query, policy *namespace.Policy, permission namespace.Permission, hasMarkers bool) marker {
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

	if !hasMarkers {
		return unmarked
	}
	// A prefix that begins with "$" is meant for the marked keys, so its permission holds for them.
	if strings.HasPrefix(q.Key, privateMarker) && !strings.HasPrefix(permission.Prefix, privateMarker) {
		return excluded
	}
	return usersMarkerOf(q.Key, q.User)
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
