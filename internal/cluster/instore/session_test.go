package instore_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"gopush/internal/store"
)

func TestStandbyDoesNotTakeOverAfterOutage(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		active, standby := s.join(t, nodeAt("n1", "10.0.0.1:6970")), s.join(t, nodeAt("n1", "10.0.0.2:6970"))
		wantServing := func(want bool) {
			t.Helper()
			standby.locked(func() {
				if len(standby.nodes) != 1 || standby.nodes[0].Self != want {
					t.Errorf("the standby got the report %+v, want one node with Self = %t", standby.nodes, want)
				}
			})
		}
		active.cutOff(true)
		standby.cutOff(true)
		advance(2 * timeout)
		standby.cutOff(false)
		advance(time.Second)
		active.cutOff(false)
		advance(1500 * time.Millisecond)
		if list, err := standby.ListLeases(t.Context()); len(list.Leases) != 2 {
			t.Errorf("after the active process is back, ListLeases() = %v, %v, want both leases", list.Leases, err)
		}
		advance(2 * timeout)
		wantServing(false)

		active.cutOff(true)
		advance(timeout + time.Second)
		wantServing(true)
	})
}

func TestRefreshReadsNodesAtOnce(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		n := s.join(t, nodeAt("n1", "10.0.0.1:6970"))
		s.join(t, nodeAt("n2", "10.0.0.2:6970"))
		n.Refresh()
		advance(0)
		n.locked(func() {
			if len(n.nodes) != 2 {
				t.Errorf("after Refresh, the report is %+v, want both nodes", n.nodes)
			}
		})
	})
}

func TestRestartedNodeDoesNotWaitForFormerLease(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		s.join(t, nodeAt("n1", "10.0.0.1:6970")).cutOff(true)
		n := s.join(t, nodeAt("n1", "10.0.0.1:6970"))
		n.locked(func() {
			if len(n.nodes) != 1 || !n.nodes[0].Self {
				t.Errorf("the restarted node got the report %+v, want only itself", n.nodes)
			}
		})
	})
}

func TestJoinCancelledDuringReadBeginsNoLease(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		n := s.start(t, nodeAt("n1", "10.0.0.1:6970"))
		n.locked(func() { n.readDelay = 200 * time.Millisecond })
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if err := n.Join(ctx); err == nil {
			t.Fatal("Join() = nil, want a timeout")
		}
		n.locked(func() { n.readDelay = 50 * time.Millisecond })
		advance(110 * time.Millisecond)
		n.locked(func() {
			n.readDelay = 0
			if len(s.list.Leases) > 0 {
				t.Errorf("after the cancelled Join, the store has the leases %v, want none", s.list.Leases)
			}
		})
		advance(time.Second)
	})
}

// A store can lose an acknowledged write in a failover.
func TestJoinWaitsUntilTheStoreListsTheLease(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		n := s.start(t, nodeAt("n1", "10.0.0.1:6970"))
		n.locked(func() { n.losesRenewals = true })
		joined := make(chan error, 1)
		go func() { joined <- n.Join(t.Context()) }()
		advance(timeout)
		if len(joined) > 0 {
			t.Fatalf("Join() = %v, although the store has no lease", <-joined)
		}

		n.locked(func() { n.losesRenewals = false })
		if err := <-joined; err != nil {
			t.Errorf("Join() = %v, want nil once the store keeps the lease", err)
		}
	})
}

func TestJoinAndLeaveDoNotWaitForTheNextRound(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		s.join(t, nodeAt("n1", "10.0.0.1:6970")) // The first node also writes the secret.
		started := time.Now()
		n := s.join(t, nodeAt("n2", "10.0.0.2:6970"))
		if err := n.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(started); took > 0 {
			t.Errorf("Join and Leave took %v, although the store answers immediately", took)
		}
	})
}

func TestRefreshDoesNotRenewAFreshLease(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		n := s.join(t, nodeAt("n1", "10.0.0.1:6970"))
		want := time.Now().Add(timeout)
		advance(time.Millisecond)
		n.Refresh()
		advance(0)
		n.locked(func() {
			if got := s.expires[s.list.Leases[0].ID]; !got.Equal(want) {
				t.Errorf("the lease expires at %v, want %v", got, want)
			}
		})
	})
}

func TestNodeWithoutLeaseKeepsTheKnownNodesAfterDataLoss(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		s.join(t, nodeAt("n1", "10.0.0.1:6970")).cutOff(true)
		n := s.start(t, nodeAt("n2", "10.0.0.2:6970"))
		s.loseData()
		advance(time.Second)
		n.locked(func() {
			if len(n.nodes) != 1 {
				t.Errorf("the report is %+v, want the node n1", n.nodes)
			}
		})
	})
}

func TestHealthyReportsTheErrorOfTheStore(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		n := s.start(t, nodeAt("n1", "10.0.0.1:6970"))
		n.cutOff(true)
		advance(time.Second)
		if err := n.Healthy(); !errors.Is(err, store.ErrUnavailable) || strings.Contains(err.Error(), "did not answer within") {
			t.Errorf("Healthy() = %v, want %v, and no timeout", err, store.ErrUnavailable)
		}
	})
}
