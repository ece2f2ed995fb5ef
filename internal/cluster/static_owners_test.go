package cluster

import (
	"errors"
	"strings"
	"testing"

	"gopush/internal/cluster/link"
)

// namedList is a StaticRegistry that lists one node for each of its words.
type namedList struct {
	StaticRegistry
	names string
}

func (l namedList) ListedNodes() (nodes []Node) {
	for name := range strings.FieldsSeq(l.names) {
		nodes = append(nodes, Node{Name: name})
	}
	return nodes
}

func TestWhichOfTwoUnlistedOwnersYields(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peer, list string
		want             error
	}{
		{"the owner is listed", "owner", "owner", nil},
		{"its name sorts before this node's", "owner", "", link.ErrDiffers},
		{"its name sorts after this node's", "zeta", "", nil},
		{"it dials this node", "unlisted-owner", "", link.ErrDiffers},
		{"it dials this node, but owns no keys", "unlisted-starting", "", nil},
		{"it is linked, but owns no keys", "a-starting", "", nil},
	} {
		among(t, row.peer, func(t *testing.T, s *surroundings) {
			s.list.registry = namedList{names: row.list}
			if err := s.list.checkUnlistedOwners(); !errors.Is(err, row.want) {
				t.Errorf("%s: checkUnlistedOwners() = %v, want %v", row.name, err, row.want)
			}
		})
	}
}

func TestJoiningNodeNeedsLinksWithAllOwners(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peer, list string
		status           voteStatus
		beats            int
		want             outcome
	}{
		{"links in both directions", "dialling", "dialling", voteAccept, 0, pass},
		{"no link to the owner yet", "dialling", "dialling", voteNoOutboundRoute, convergeBeats - 1, askAgain},
		{"no link to the owner", "dialling", "dialling", voteNoOutboundRoute, convergeBeats, reject},
		{"no link from the owner", "owner", "owner", voteAccept, convergeBeats, reject},
		{"no link from a node without keys", "starting", "starting", voteAccept, 0, pass},
		{"an unlisted owner has just appeared", "dialling", "", voteAccept, incomingLinkBeats - 1, askAgain},
		{"an unlisted owner stays", "dialling", "", voteAccept, incomingLinkBeats, reject},
	} {
		among(t, row.peer, func(t *testing.T, s *surroundings) {
			s.list.registry = namedList{names: row.list}
			votes := []vote{{name: row.peer, status: row.status}}
			if got := s.list.checkSameRing(votes, row.beats); got.outcome != row.want {
				t.Errorf("%s: checkSameRing() = %v, want the outcome %d", row.name, got, row.want)
			}
		})
	}
}
