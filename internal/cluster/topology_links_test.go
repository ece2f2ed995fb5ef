package cluster

import (
	"context"
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster/link"
)

func TestNewViewWaitsOnlyForLinksThatMayComeUp(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, peer string
		node       Node
		isInView   bool
		want       time.Duration
	}{
		{name: "no answer yet", peer: "mute", node: Node{Name: "mute"}, want: newLinkTimeout},
		{name: "it is not new", peer: "mute", node: Node{Name: "mute"}, isInView: true},
		{name: "it is this process", peer: "mute", node: Node{Name: "mute", Self: true}},
		{name: "it is a comet process", peer: "mute", node: Node{Name: "mute", Legacy: true}},
		{name: "it is not dialled", node: Node{Name: "mute"}},
		{name: "it is linked", peer: "owner", node: Node{Name: "owner"}},
		{name: "it refuses the link", peer: "wrong-owner", node: Node{Name: "wrong-owner"}},
	} {
		among(t, row.peer, func(t *testing.T, s *surroundings) {
			if !row.isInView {
				s.view.Store(new(view))
			}
			began := time.Now()
			s.awaitNewLinks(t.Context(), []Node{row.node})
			if got := time.Since(began); got != row.want {
				t.Errorf("%s: the wait takes %v, want %v", row.name, got, row.want)
			}
		})
	}
}

func TestWhichNodesAreDialled(t *testing.T) {
	t.Parallel()
	among(t, "mute namesake owner", func(t *testing.T, s *surroundings) {
		s.name = "namesake"
		s.view.Store(new(view))
		s.registered.Store(&[]Node{{Name: "self", Self: true}, {Name: "comet", Legacy: true}, {Name: "new", Admin: []string{"new"}}})
		s.dialPeers()
		for name, want := range map[string]bool{"new": true, "owner": true, "mute": false, "namesake": false, "self": false, "comet": false} {
			if got := s.links.To(name) != nil; got != want {
				t.Errorf("%s is dialled: %t, want %t", name, got, want)
			}
		}
	})
}

func TestOnlyAnUnexpectedEndOfALinkIsAWarning(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		h := &linkHandler{Cluster: s.Cluster, relays: newRelays(s.localNode, nil, &s.view)}
		for err, want := range map[error]string{link.ErrRemoved: "level=INFO", link.ErrLeft: "level=INFO", errLost: "level=WARN"} {
			log := s.captureLog()
			h.Down("n2", err)
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log has %q, want %s", log, want)
			}
		}
	})
}

func TestEmptyRegistryIsAWarningOnlyAfterJoining(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		for _, hasJoined := range []bool{false, true} {
			log := s.captureLog()
			s.setAdmitted(hasJoined)
			s.updateView()
			if got := strings.Contains(log.String(), "lists no nodes"); got != hasJoined {
				t.Errorf("the node has joined: %t; the log has %q", hasJoined, log)
			}
		}
	})
}

func TestAdmissionDoesNotMoveKeysBeforeNewLinksAreReady(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		s.beginReport([]Node{{Name: "mute", Weight: 1, Admin: []string{"mute"}}})
		ctx, cancel := context.WithTimeout(t.Context(), newLinkTimeout/2)
		defer cancel()
		s.applyAdmission(ctx)
		if got := s.Nodes(); len(got) > 0 {
			t.Errorf("during the report, Nodes() = %v, want none", got)
		}
	})
}

func TestLastOwnerCanGiveUpItsKeys(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		s.topology.onChange = func() {}
		s.view.Store(viewOf(Node{Name: "self", Weight: 1, Self: true}))
		s.removeSelfFromRing()
		if s.Owns("k") {
			t.Error("the node still owns a key")
		}
	})
}
