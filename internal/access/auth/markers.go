package auth

import (
	"strings"

	"gopush/internal/namespace"
)

// As in Centrifugo, the markers "$" and "#" reserve a key for certain clients. A key that begins
// with "$" is reserved for clients with a token for it, unless the prefix that grants the right
// begins with "$" too. A key such as "name#17,18" is reserved for the listed users, and for clients
// with a token for it.
//
// A personal key, such as "inbox:a#7" in a personal namespace, is reserved for exactly one user.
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
	// The marker "$" reserves even a personal key for clients with a token.
	if isPersonalKeyAfterDollar(q.Key, policy) && !a.IgnoreMarkers {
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

	// A permission of the prefix "$news" is meant for "$news1", but one of the prefix "" is not.
	isMeantForPrivateKeys := strings.HasPrefix(permission.Prefix, privateMarker)
	if strings.HasPrefix(q.Key, privateMarker) && !isMeantForPrivateKeys {
		return excluded
	}
	return usersMarkerOf(q.Key, q.User)
}

// isPersonalKeyAfterDollar reports whether key is "$" and then a key of a personal namespace, such
// as "$inbox:a#7". If namespaces have a separator, that key gets the policy of "inbox:". It is
// recognized by not beginning with "inbox:", as all other keys with that policy do.
func isPersonalKeyAfterDollar(key string, policy *namespace.Policy) bool {
	return policy.IsPersonal && !strings.HasPrefix(key, policy.PersonalFrom.Prefix)
}

// markersApply reports whether "$" and "#" reserve the key of q, or are ordinary characters. The
// class is the one that may perform the action of q. The first matching row decides:
//
//	Case                                         Markers apply
//	Access.IgnoreMarkers                         no
//	the settings give the class, or Publish      yes
//	the default class is not Everybody           no
//	any other                                    if HasUsers, and this client should have a user
func (a *Access) markersApply(q Query, policy *namespace.Policy, class namespace.Class) bool {
	if a.IgnoreMarkers {
		return false
	}

	// With subscribe = "users", for example, "room#17" is only for the user 17.
	isConfigured := configuredPermission(policy, q.Action, q.WithRules).Class != namespace.Unset
	if isConfigured || q.Action == Publish {
		return true
	}

	// The client wants to read, and the class is the node's default. Any default but Everybody
	// already restricts the key.
	if class != namespace.Everybody {
		return false
	}

	// The node has auth = none. "room#17" stays open to a client that is not expected to have a
	// user, because even the user 17 could otherwise not read it.
	return a.HasUsers && a.expectsIdentity(q)
}

// expectsIdentity reports whether the client of q is expected to identify itself, even for a key
// that everybody may read.
func (a *Access) expectsIdentity(q Query) bool {
	// WithRules is set for clients that identify themselves when they connect, such as
	// Centrifuge's.
	if q.WithRules {
		return true
	}

	// With IsLocalOnly, a client behind a proxy is refused unless it has a token. The node thus
	// seems protected, so one user's token must not give access to the keys of other users.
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
