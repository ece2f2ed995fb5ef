package cluster

import (
	"fmt"
	"slices"

	"gopush/internal/cluster/link"
)

// An owner is a node that owns keys, and an unlisted owner is one that is missing from this node's
// static list. For example, an operator has added n3 to the lists of n1 and n3, but not yet to that
// of n2. If n2 and n3 both owned keys, their rings would differ. The checks in this file prevent
// that when a node joins, and end it if it happens anyway.

// These constants limit how long a joining node waits, in heartbeat intervals.
const (
	incomingLinkBeats = 2 // time for all running nodes to dial the joining node
	convergeBeats     = 5 // time for the other nodes to drop a dead node and announce the change
)

// errOwnerUnlinked means that a node with a static list cannot join, because it has no link with
// one of the nodes that own keys.
var errOwnerUnlinked = fmt.Errorf("%w: check the network, and the addresses in cluster.registry on both", ErrNotReached)

// checkSameRing rejects this node, which wants to join, if it would not have the same ring as the
// owners. The argument "beats" is how long it has been asking to join.
func (s *staticList) checkSameRing(votes []vote, beats int) ruling {
	if !s.isUsed() {
		return ruling{outcome: pass}
	}

	// Every owner must be in the list.
	owners := s.otherOwners()
	for _, name := range owners {
		if !s.allows(name) {
			return rejectAfter(incomingLinkBeats, beats, s.unlistedOwnerError(name))
		}
	}

	// Every owner must have a link with this node in both directions.
	for _, o := range votes {
		isLinkedBothWays := o.status == voteAccept && s.links.HasLinkFrom(o.name)
		if slices.Contains(owners, o.name) && !isLinkedBothWays {
			reason := fmt.Errorf("node %s owns keys and is not linked with this one: %w", o.name, errOwnerUnlinked)
			return rejectAfter(convergeBeats, beats, reason)
		}
	}
	return ruling{outcome: pass}
}

// checkUnlistedOwners returns an error if this node, which owns keys, must give them up because of
// an unlisted owner. That happens when two nodes start at once or a network partition heals.
//
//	The unlisted owner dials this node | Meaning                             | Gives up its keys
//	yes                                | only this node's list is incomplete | this node
//	no                                 | neither node lists the other        | the name that sorts last
func (s *staticList) checkUnlistedOwners() error {
	dialling := s.diallingUnlistedOwners()
	for _, name := range s.otherOwners() {
		mustYield := slices.Contains(dialling, name) || name < s.name
		if !s.allows(name) && mustYield {
			return s.unlistedOwnerError(name)
		}
	}
	return nil
}

func (s *staticList) unlistedOwnerError(name string) error {
	return fmt.Errorf("%w, and owns keys: add it to the list, or stop it", link.NotListedError(name, s.name))
}

// otherOwners returns the sorted names of all known owners, except this node.
func (s *staticList) otherOwners() []string {
	owners := s.diallingUnlistedOwners()
	for _, h := range s.linkedHellos() {
		if h.Joined {
			owners = append(owners, h.Name)
			owners = append(owners, h.Owners...) // the nodes in its ring
		}
	}
	return slices.DeleteFunc(sortedSet(owners), func(name string) bool { return name == s.name })
}

// diallingUnlistedOwners returns the names of the unlisted owners that have dialled this node, and
// that it has refused.
func (s *staticList) diallingUnlistedOwners() (names []string) {
	for name, ownsKeys := range s.links.Unlisted() {
		if ownsKeys {
			names = append(names, name)
		}
	}
	return names
}

// linkedHellos returns the Hellos of the nodes that have a link with this one, in either direction.
func (s *staticList) linkedHellos() []link.Hello {
	hellos := s.links.AcceptedHellos()
	for _, l := range s.links.All() {
		if h, _ := l.Hello(); l.Up() {
			hellos = append(hellos, h)
		}
	}
	return hellos
}
