package positions

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message/grant"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// unreachableNode is a node of a cluster that gets no requests from the other nodes.
type unreachableNode struct{ peers.Single }

// pausingStore is a Store with hooks that let a test pause a node after it reads the removal log or
// before it writes.
type pausingStore struct {
	Store
	afterLogRead, beforeWrite   func()
	written                     []string // the names of the items
	refusesReads, refusesWrites bool
}

func (s *pausingStore) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	if s.refusesReads {
		return nil, store.ErrUnavailable
	}
	if set == removalsSet && s.afterLogRead != nil {
		defer s.afterLogRead()
	}
	return s.Store.ListItems(ctx, set, from, to, limit)
}

func (s *pausingStore) PutItems(ctx context.Context, items []store.Item) error {
	if s.beforeWrite != nil {
		s.beforeWrite()
	}
	if s.refusesWrites {
		return store.ErrUnavailable
	}
	for i := range items {
		s.written = append(s.written, items[i].Name)
	}
	// A write that is on its way arrives even if its context has ended.
	return s.Store.PutItems(context.WithoutCancel(ctx), items)
}

// freezeFixture has two nodes that share a store. The node "frozen" has queued position 1 for the
// users "removed" and "stays".
type freezeFixture struct {
	pausingStore
	t             *testing.T
	frozen, other *Service
	wasFrozen     bool
}

func runWithFreezeFixture(t *testing.T, test func(f *freezeFixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shared := memory.New(memory.Config{})
		defer shared.Close()
		newNode := func(s Store) *Service {
			removals := new(grant.Removals)
			return New(Config{
				Nodes: unreachableNode{}, Store: s, StoreTimeout: 2 * time.Second, Quota: fakeQuota{new(atomic.Bool)},
				Limits:   func() Limits { return Limits{Keep: testKeep, MaxDevices: 3, MaxKeys: 4} },
				Removals: removals,
				Detach: func(_ context.Context, key, user string) error {
					removals.Add(grant.Removal{User: user, Key: key})
					return nil
				},
			})
		}
		f := &freezeFixture{Store: shared, t: t, other: newNode(shared)}
		f.frozen = newNode(&f.pausingStore)
		go f.frozen.flusher.run(t.Context())
		for _, user := range []string{"removed", "stays"} {
			if _, err := f.frozen.Acknowledge(t.Context(), Ack{Grant: grant.ForBackend("k"), Holder: device(user, "phone")}); err != nil {
				t.Fatal(err)
			}
			f.frozen.Confirm("k", device(user, "phone"), 1)
		}
		f.written = nil
		time.Sleep(removalsMaxAge)
		test(f)
	})
}

// freezeOnce lets a minute pass, in which the other node erases the user "removed".
func (f *freezeFixture) freezeOnce() {
	if f.wasFrozen {
		return
	}
	f.wasFrozen = true
	time.Sleep(10 * time.Second)
	if deleted, _, err := f.other.Erase(f.t.Context(), "removed"); deleted != 1 || err != nil {
		f.t.Errorf("Erase deleted %d positions, error %v; want 1", deleted, err)
	}
	time.Sleep(50 * time.Second)
}

// writeAndExpect writes the waiting positions, and checks which users then have a position above 0.
func (f *freezeFixture) writeAndExpect(want ...string) {
	f.t.Helper()
	if err := f.frozen.writer.writeAll(f.t.Context()); err != nil {
		f.t.Fatal(err)
	}
	items, err := f.ListItems(f.t.Context(), keySet("k"), "", "", 0)
	var got []string
	for i := range items {
		if h, _ := parseName(items[i].Name); items[i].Version > 0 {
			got = append(got, h.User)
		}
	}
	if !slices.Equal(got, want) || err != nil {
		f.t.Errorf("the store has the new positions of %q, error %v; want %q", got, err, want)
	}
}

func TestNodeFrozenWhileReadingRemovalsDoesNotWriteARemovedPosition(t *testing.T) {
	runWithFreezeFixture(t, func(f *freezeFixture) {
		f.afterLogRead = f.freezeOnce
		f.writeAndExpect("stays")
		if slices.Contains(f.written, itemName(device("removed", "phone"))) {
			f.t.Error("the position of the removed user was written")
		}
	})
}

func TestNodeFrozenWhileWritingDeletesARemovedPositionAgain(t *testing.T) {
	runWithFreezeFixture(t, func(f *freezeFixture) {
		f.beforeWrite = f.freezeOnce
		f.writeAndExpect("stays")
	})
}

func TestRestoredPositionIsDeletedWhenTheStoreIsBack(t *testing.T) {
	runWithFreezeFixture(t, func(f *freezeFixture) {
		f.beforeWrite = func() {
			f.freezeOnce()
			f.refusesReads = true
		}
		if err := f.frozen.writer.writeAll(f.t.Context()); !errors.Is(err, store.ErrUnavailable) {
			f.t.Fatalf("writeAll = %v, want the error of the store", err)
		}
		f.refusesReads = false
		f.writeAndExpect("stays")
	})
}

func TestUserWhoReturnedDuringAFreezeKeepsAHigherPosition(t *testing.T) {
	runWithFreezeFixture(t, func(f *freezeFixture) {
		f.beforeWrite = func() {
			f.freezeOnce()
			f.other.Confirm("k", device("removed", "phone"), 2)
			if err := f.other.writer.writeAll(f.t.Context()); err != nil {
				f.t.Error(err)
			}
		}
		f.writeAndExpect("removed", "stays")
	})
}

func TestFailedRegistrationIsNotQueuedAfterARemoval(t *testing.T) {
	runWithFreezeFixture(t, func(f *freezeFixture) {
		f.refusesWrites = true
		f.beforeWrite = func() {
			f.freezeOnce()
			if err := f.frozen.CatchUp(f.t.Context()); err != nil {
				f.t.Error(err)
			}
		}
		_, err := f.frozen.Position(f.t.Context(), grant.OnBehalfOf("removed", "k", f.frozen.cfg.Removals), device("removed", "tablet"))
		if queued := f.frozen.writer.unwritten(); !errors.Is(err, grant.ErrRemoved) || queued != 1 {
			f.t.Errorf("Position returned %v and left %d positions queued; want ErrRemoved and 1", err, queued)
		}
	})
}

func TestPositionsAreWrittenToASlowStore(t *testing.T) {
	runWithFreezeFixture(t, func(f *freezeFixture) {
		delay := func() { time.Sleep(3 * removalsMaxAge / 2) }
		f.afterLogRead, f.beforeWrite = delay, delay
		f.writeAndExpect("removed", "stays")
	})
}
