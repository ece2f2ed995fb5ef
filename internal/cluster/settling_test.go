package cluster

import (
	"testing"
	"time"

	"gopush/internal/message"
)

func TestNodeSettlesWhenReachableOwnersSend(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		relay relay
		want  bool
	}{
		{relay{owner: "owner", live: true}, true},
		{relay{owner: "owner"}, false},
		{relay{owner: "mute"}, true},
	} {
		among(t, "mute owner", func(t *testing.T, s *surroundings) {
			k := &Keys{topology: s.topology, relays: newRelays(s.localNode, nil, &s.view)}
			k.relays.shard("k").keys["k"] = &row.relay
			if got := k.isSettled(s.view.Load().describeRing()); got != row.want {
				t.Errorf("with the relay %+v, isSettled() = %t, want %t", row.relay, got, row.want)
			}
		})
	}
}

func TestWaitForSettlingIsLimited(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		k := &Keys{topology: s.topology, relays: newRelays(s.localNode, nil, &s.view)}
		began := time.Now()
		k.awaitSettled(t.Context(), s.view.Load())
		if got := time.Since(began); got != 0 {
			t.Fatalf("in a settled cluster, the wait takes %v, want no time", got)
		}

		defer s.HoldView()()
		k.awaitSettled(t.Context(), s.view.Load())
		if got, want := time.Since(began), s.beat/2; got != want {
			t.Errorf("while keys are being moved, the wait takes %v, want %v", got, want)
		}
	})
}

func TestOnlyMovedKeysWaitForSettling(t *testing.T) {
	t.Parallel()
	p := newBatch(new(view), "n2", message.Push{Key: "k"})
	for owner, want := range map[string]bool{"n2": false, "n3": true} {
		if got := p.hasMovedUnstored(viewOf(Node{Name: owner, Weight: 1})); got != want {
			t.Errorf("with the new owner %s, hasMovedUnstored() = %t, want %t", owner, got, want)
		}
	}
}

// refreshedRegistry is a StoreRegistry that records whether Refresh was called.
type refreshedRegistry struct {
	StoreRegistry
	isRefreshed bool
}

func (r *refreshedRegistry) Refresh() { r.isRefreshed = true }

func TestInquiryAboutAnotherRingRefreshesTheRegistry(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		k := &Keys{topology: s.topology, relays: newRelays(s.localNode, nil, &s.view)}
		for ring, want := range map[string]bool{s.view.Load().describeRing(): false, "another ring": true} {
			registry := new(refreshedRegistry)
			s.topology.registry = registry
			_, _ = k.answerUnsettled(t.Context(), ring)
			if registry.isRefreshed != want {
				t.Errorf("after an inquiry about %s, the registry is refreshed: %t, want %t", ring, registry.isRefreshed, want)
			}
		}
	})
}

func TestStoredPushDoesNotWaitForSettling(t *testing.T) {
	t.Parallel()
	p := newBatch(new(view), "n2", message.Push{Key: "k", Expire: time.Hour})
	if p.hasMovedUnstored(viewOf(Node{Name: "n3", Weight: 1})) {
		t.Error("hasMovedUnstored() = true, want false")
	}
}
