package channel_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// lateAppendStore is a shared store that simulates a delayed append. It holds back an append whose
// first payload is "late", and returns ErrUnknown. It applies that append only when the test calls
// applyDelayed.
type lateAppendStore struct {
	*faultyStore
	delayed atomic.Pointer[[]store.Entry]
}

func (s *lateAppendStore) Append(ctx context.Context, entries []store.Entry) []error {
	if string(entries[0].Payload) == "late" {
		s.delayed.Store(&entries)
		return repeatError(entries, store.ErrUnknown)
	}
	return s.faultyStore.Append(ctx, entries)
}

func (s *lateAppendStore) applyDelayed(t *testing.T) error {
	return s.faultyStore.Append(t.Context(), *s.delayed.Load())[0]
}

// pushWithUnknownOutcome pushes the message "late" to the key "k", and checks that the push fails
// with ErrUnknown.
func pushWithUnknownOutcome(t *testing.T, a *channel.Hub, expire time.Duration) {
	t.Helper()
	if r := publish(t, a, push("k", "late", expire))[0]; !errors.Is(r.Err, store.ErrUnknown) {
		t.Fatalf("the push returned %+v, want ErrUnknown", r)
	}
}

// checkLateAppendIsRefused pushes a message that is never stored, and checks that the push
// succeeds. It then applies the older append that s has held back. The store must refuse that
// append, because a newer message has already been emitted.
func checkLateAppendIsRefused(t *testing.T, a *channel.Hub, s *lateAppendStore) {
	t.Helper()
	if r := publish(t, a, push("k", "live", 0))[0]; r.Err != nil {
		t.Errorf("unstored push when the store was read: %+v", r)
	}
	if err := s.applyDelayed(t); err == nil {
		t.Error("the store accepted an abandoned append after an unstored message")
	}
}

// An append times out, so its outcome is unknown. The hub reads the key, does not find the appended
// message, and goes on to emit newer messages. If the append reaches the store after that, the
// store must refuse it, because subscribers could no longer get its message in order.
//
// The test runs with and without a subscriber. Without one, the hub can drop the key's channel
// before the append arrives.
func TestLateAppendIsRefusedAfterKeyWasRead(t *testing.T) {
	t.Parallel()
	for name, listens := range map[string]bool{"with subscriber": true, "channel dropped": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &lateAppendStore{faultyStore: newFaultyStore()}
				a, sink := openOwner(t, s, "a")
				var c *channel.Channel
				want := "1live2"
				if listens {
					c, _, _ = subscribe(t, a, sink, "k", 1)
				}
				publish(t, a, push("k", "1", time.Hour), push("other", "1", time.Hour))
				pushWithUnknownOutcome(t, a, time.Hour)
				time.Sleep(5 * time.Second)
				if !listens {
					c, _, _ = subscribe(t, a, sink, "k", 1)
					want = "live2"
				}
				checkLateAppendIsRefused(t, a, s)
				if r := publish(t, a, push("k", "2", time.Hour), push("other", "2", time.Hour)); r[0].Err != nil || r[1].Err != nil {
					t.Errorf("the next pushes: %+v", r)
				}
				if got := textOf(sink.postedTo(c)); got != want {
					t.Errorf("the subscriber was posted %q, want %q", got, want)
				}
			})
		})
	}
}

// The append of the message "late" has an unknown outcome, and the store is unreachable. The node
// must remain the key's owner and keep delivering messages that are never stored. These must get
// lower IDs than "late", so that "late" can follow them in ID order if it turns out to be stored.
func TestKeyStaysClaimedDuringOutageAfterUnknownOutcome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &lateAppendStore{faultyStore: newFaultyStore()}
		a, sink := openOwner(t, s, "a")
		c, _, _ := subscribe(t, a, sink, "k", 1)
		publish(t, a, push("k", "1", time.Hour))
		time.Sleep(100 * time.Millisecond)
		s.isDown.Store(true)
		pushWithUnknownOutcome(t, a, time.Hour)
		for range 3 {
			time.Sleep(time.Second)
			if r := publish(t, a, push("k", "live", 0))[0]; r.Err != nil {
				t.Errorf("unstored push while the store is down: %+v", r)
			}
		}
		s.isDown.Store(false)
		if err := s.applyDelayed(t); err != nil {
			t.Errorf("the abandoned append was refused, although the key was not claimed again: %v", err)
		}
		time.Sleep(5 * time.Second)
		if got := textOf(sink.postedTo(c)); got != "1livelivelivelate" {
			t.Errorf("the subscriber was posted %q", got)
		}
	})
}

// In this test, the hub stops waiting for an append that is still on its way to the store. The hub
// then resets the state of the key's channel, as it does for channels without subscribers when the
// owners of keys change. The reset must not make the hub forget the append: if the append reaches
// the store after subscribers have got newer messages, the store must still refuse it.
func TestLateAppendIsRefusedAfterChannelReset(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*channel.Hub){
		"the ring changes":   func(h *channel.Hub) { h.UpdateOwnership() },
		"others have stored": func(h *channel.Hub) { h.Resync("k") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &lateAppendStore{faultyStore: newFaultyStore()}
				a, sink := openOwner(t, s, "a")
				publish(t, a, push("k", "1", time.Hour))
				pushWithUnknownOutcome(t, a, time.Hour)
				change(a)
				c, _, _ := subscribe(t, a, sink, "k", 1)
				time.Sleep(5 * time.Second)
				checkLateAppendIsRefused(t, a, s)
				time.Sleep(5 * time.Second)
				publish(t, a, push("k", "2", time.Hour))
				if got := textOf(sink.postedTo(c)); got != "live2" && got != "1live2" {
					t.Errorf("the subscriber was posted %q", got)
				}
			})
		})
	}
}

// openMovableOwner opens a hub with one sink. The hub owns all keys unless isRemote is set.
func openMovableOwner(t *testing.T, backend store.Store) (h *channel.Hub, sinks []*sink, isRemote *atomic.Bool) {
	t.Helper()
	isRemote = new(atomic.Bool)
	h, sinks = openHub(t, backend, 1, func(c *channel.Config) {
		c.Node, c.StoreTimeout, c.Owns = "a", time.Second, func(string) bool { return !isRemote.Load() }
	})
	return h, sinks, isRemote
}

// A node sends an append that has an unknown outcome. The key then moves to another node and back,
// without any push in between. The first node must register in the store as the key's owner again,
// so that the store refuses the old append if it arrives late.
func TestLateAppendIsRefusedAfterKeyIsRegained(t *testing.T) {
	t.Parallel()
	for name, hasSubscribers := range map[string]bool{"with subscriber": true, "without subscriber": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &lateAppendStore{faultyStore: newFaultyStore()}
				a, sinks, isRemote := openMovableOwner(t, s)
				if hasSubscribers {
					subscribe(t, a, sinks[0], "k", 1)
				}
				publish(t, a, push("k", "1", time.Hour))
				pushWithUnknownOutcome(t, a, time.Hour)
				isRemote.Store(true)
				a.UpdateOwnership()
				a.StartRelay("k")
				a.BeginFeed("k", (*s.delayed.Load())[0].Prev)
				a.Resync("k")
				time.Sleep(2 * time.Second)
				isRemote.Store(false)
				a.UpdateOwnership()
				if !hasSubscribers {
					subscribe(t, a, sinks[0], "k", 1)
				}
				time.Sleep(5 * time.Second)
				checkLateAppendIsRefused(t, a, s)
			})
		})
	}
}

// A node sends an append that has an unknown outcome, and then the key moves to another node. That
// node has not registered as the owner yet, so the store would still accept the append. If the
// former owner gets another push to the key, it must first make the store refuse the append.
func TestLateAppendIsRefusedAfterFormerOwnerEmits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &lateAppendStore{faultyStore: newFaultyStore()}
		a, sinks, isRemote := openMovableOwner(t, s)
		subscribe(t, a, sinks[0], "k", 1)
		publish(t, a, push("k", "1", time.Hour))
		pushWithUnknownOutcome(t, a, time.Hour)
		isRemote.Store(true)
		a.UpdateOwnership()
		time.Sleep(5 * time.Second)
		checkLateAppendIsRefused(t, a, s)
	})
}

// partialOutageStore is like lateAppendStore, but ClaimKey and Info fail for the key "k" while
// isKeyDown is set.
type partialOutageStore struct {
	*lateAppendStore
	isKeyDown atomic.Bool
}

func (s *partialOutageStore) ClaimKey(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	if key == "k" && s.isKeyDown.Load() {
		return store.Info{}, store.ErrUnavailable
	}
	return s.lateAppendStore.ClaimKey(ctx, key, owner)
}

func (s *partialOutageStore) Info(ctx context.Context, key string) (store.Info, error) {
	if key == "k" && s.isKeyDown.Load() {
		return store.Info{}, store.ErrUnavailable
	}
	return s.lateAppendStore.Info(ctx, key)
}

// One server of a sharded store is unreachable. Unstored messages for the keys on that server are
// still delivered, even while calls to the other servers succeed.
func TestUnstoredMessagesContinueDuringPartialOutage(t *testing.T) {
	t.Parallel()
	for name, pushes := range map[string][]message.Push{
		"one key": nil, "others are pushed to": {push("other", "", time.Hour), push("another", "", 0)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &partialOutageStore{lateAppendStore: &lateAppendStore{faultyStore: newFaultyStore()}}
				a, sink := openOwner(t, s, "a")
				c, _, _ := subscribe(t, a, sink, "k", 1)
				subscribe(t, a, sink, "another", 2)
				publish(t, a, push("k", "1", time.Hour))
				time.Sleep(100 * time.Millisecond)
				begun := s.epochs.Load()
				s.isKeyDown.Store(true)
				pushWithUnknownOutcome(t, a, time.Hour)
				for range 3 {
					time.Sleep(time.Second)
					for _, r := range publish(t, a, append(pushes, push("k", "live", 0))...) {
						if r.Err != nil {
							t.Errorf("push while a part of the store is down: %v", r.Err)
						}
					}
				}
				if got := textOf(sink.postedTo(c)); got != "1livelivelive" {
					t.Errorf("the subscriber was posted %q", got)
				}
				if now := s.epochs.Load(); now != begun {
					t.Errorf("%d epochs were begun, want none", now-begun)
				}
				s.isKeyDown.Store(false)
				time.Sleep(5 * time.Second)
				checkLateAppendIsRefused(t, a, s.lateAppendStore)
			})
		})
	}
}

// openSingleNode opens a hub that shares its store with no other node.
func openSingleNode(t *testing.T, backend store.Store) (*channel.Hub, *sink) {
	t.Helper()
	h, sinks := openHub(t, backend, 1, func(c *channel.Config) { c.StoreTimeout = time.Second })
	return h, sinks[0]
}

// A node that is not in a cluster must also make the store refuse appends that arrive late. This
// includes appends that the node sent before it restarted.
func TestSingleNodeLocksOutLateAppends(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &lateAppendStore{faultyStore: newFaultyStore()}
		before, _ := openSingleNode(t, s)
		publish(t, before, push("k", "0", time.Hour))
		pushWithUnknownOutcome(t, before, time.Hour)
		crashed := s.delayed.Load()

		a, sink := openSingleNode(t, s)
		c, _, _ := subscribe(t, a, sink, "k", 1)
		for _, payload := range []string{"1", "2"} {
			if r := publish(t, a, push("k", payload, 0))[0]; r.Err != nil || r.Subscribers != 1 {
				t.Errorf("unstored push after a restart: %+v", r)
			}
		}
		pushWithUnknownOutcome(t, a, time.Hour)
		if err := s.faultyStore.Append(t.Context(), *crashed)[0]; err == nil {
			t.Error("the store accepted the abandoned append of an earlier process after unstored messages")
		}
		time.Sleep(5 * time.Second)
		checkLateAppendIsRefused(t, a, s)
		if r := publish(t, a, push("k", "3", time.Hour))[0]; r.Err != nil {
			t.Errorf("the next push: %+v", r)
		}
		if got := textOf(sink.postedTo(c)); got != "12live3" {
			t.Errorf("the subscriber was posted %q, want 12live3", got)
		}
	})
}

// Even a node without a cluster registers in the store as the owner of a key, so that the store
// refuses delayed appends to the key. While the store is unreachable, the node cannot register. It
// must still deliver messages that need no storing.
//
// There is one exception: while a delayed append may still reach the store, such pushes must fail
// for keys that the node has not registered for. Without the registration, the node cannot rule out
// that the new message overtakes a message that is stored late.
func TestSingleNodeDeliversUnstoredMessagesDuringOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &lateAppendStore{faultyStore: newFaultyStore()}
		a, sink := openSingleNode(t, s)
		c, _, _ := subscribe(t, a, sink, "k", 1)
		l, _, _ := subscribe(t, a, sink, "l", 2)
		s.isDown.Store(true)
		for range 2 {
			if r := publish(t, a, push("k", "live", 0))[0]; r.Err != nil || r.Subscribers != 1 {
				t.Errorf("unstored push while the store is down: %+v", r)
			}
		}
		s.isDown.Store(false)
		publish(t, a, push("k", "stored", time.Hour))
		time.Sleep(100 * time.Millisecond)
		s.isDown.Store(true)
		pushWithUnknownOutcome(t, a, time.Hour)
		if r := publish(t, a, push("k", "live", 0))[0]; r.Err != nil {
			t.Errorf("unstored push to a key that is claimed: %+v", r)
		}
		if r := publish(t, a, push("l", "live", 0))[0]; !errors.Is(r.Err, store.ErrUnavailable) {
			t.Errorf("unstored push to a key that is not claimed: %+v", r)
		}
		s.isDown.Store(false)
		time.Sleep(5 * time.Second)
		if r := publish(t, a, push("l", "live", 0))[0]; r.Err != nil {
			t.Errorf("unstored push when the store is back: %+v", r)
		}
		if got, want := textOf(sink.postedTo(c))+" "+textOf(sink.postedTo(l)), "livelivestoredlive live"; got != want {
			t.Errorf("the subscribers were posted %q, want %q", got, want)
		}
	})
}

// The append of the message "late" has an unknown outcome. The message is in fact stored, but
// expires before the hub can read it. For a while, the hub cannot read the key's last ID either.
// The subscriber has missed "late", so it must be disconnected. Clients must also be able to detect
// the gap: in every message with a higher ID than "late", Prev (the ID of the previous stored
// message) must be at least the ID of "late".
func TestExpiredLateAppendDisconnectsSubscribers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &lateAppendStore{faultyStore: newFaultyStore()}
		a, sink := openOwner(t, s, "a")
		c, _, startID := subscribe(t, a, sink, "k", 1)
		publish(t, a, push("k", "1", time.Hour))
		pushWithUnknownOutcome(t, a, 10*time.Millisecond)
		if err := s.applyDelayed(t); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
		s.failInfo.Store(true)
		for range 3 {
			publish(t, a, push("k", "live", 0))
			time.Sleep(time.Second)
		}
		s.failInfo.Store(false)
		time.Sleep(3 * time.Second)
		publish(t, a, push("k", "live", 0))
		last := startID
		for _, m := range sink.postedTo(c) {
			if late := (*s.delayed.Load())[0].ID; m.ID > late && m.Prev < late {
				t.Errorf("message %d has prev %d, and %d is stored", m.ID, m.Prev, late)
			}
			if m.ID <= last {
				t.Errorf("message %d comes after %d", m.ID, last)
			}
			last = m.ID
		}
		if len(sink.kicked) == 0 {
			t.Error("the subscriber was not disconnected, although it missed an expired message")
		}
	})
}

// checkLateAppend applies the append that s has held back, and makes the store reachable again. It
// then joins the payloads posted to c's subscriber into one string, and compares that string with
// the argument "want".
func (s *lateAppendStore) checkLateAppend(t *testing.T, sink *sink, c *channel.Channel, want string) {
	t.Helper()
	if err := s.applyDelayed(t); err != nil {
		t.Fatal(err)
	}
	s.isDown.Store(false)
	time.Sleep(5 * time.Second)
	if got := textOf(sink.postedTo(c)); got != want {
		t.Errorf("the subscriber was posted %q, want %s", got, want)
	}
}

// A key gets three appends: the first has an unknown outcome, the second succeeds, and the third
// has an unknown outcome again. Subscribers get the third message only when it turns out to be
// stored. Before that, they get some messages that need no storing. They must get all messages in
// ID order, so those messages need IDs between the IDs of the second and the third message.
func TestSecondUnknownOutcomeIsTrackedSeparately(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &lateAppendStore{faultyStore: newFaultyStore()}
		a, sink := openOwner(t, s, "a")
		c, _, _ := subscribe(t, a, sink, "k", 1)
		publish(t, a, push("k", "1", time.Hour))
		pushWithUnknownOutcome(t, a, time.Hour)
		s.isDown.Store(true) // reads fail from now on, but Append still works
		time.Sleep(100 * time.Millisecond)
		if r := publish(t, a, push("k", "2", time.Hour))[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
		time.Sleep(100 * time.Millisecond)
		pushWithUnknownOutcome(t, a, time.Hour)
		for range 3 {
			publish(t, a, push("k", "live", 0))
			time.Sleep(time.Second)
		}
		s.checkLateAppend(t, sink, c, "12livelivelivelate")
	})
}

// The append of the message "late" has an unknown outcome. The next push repeats the idempotency
// key of an older message. It succeeds without storing anything, so the outcome for "late" is still
// unknown.
//
// Subscribers then get "live", which needs no storing, and get "late" only afterwards, when it
// turns out to be stored. They must get messages in ID order, so "live" needs the lower ID.
func TestDuplicateDoesNotResolveUnknownOutcome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &lateAppendStore{faultyStore: newFaultyStore()}
		a, sink := openOwner(t, s, "a")
		c, _, _ := subscribe(t, a, sink, "k", 1)
		publish(t, a, idempotentPush("once", "k", "1"))
		time.Sleep(100 * time.Millisecond)
		pushWithUnknownOutcome(t, a, time.Hour)
		s.isDown.Store(true) // reads fail from now on, but Append still works
		if r := publish(t, a, idempotentPush("once", "k", "1"), push("k", "live", 0)); !r[0].Duplicate || r[1].Err != nil {
			t.Errorf("a repeated push and an unstored push: %+v", r)
		}
		s.checkLateAppend(t, sink, c, "1livelate")
	})
}

// A client resumes while the channel has not read the store yet. An append from before a restart is
// stored afterwards, with an ID below the client's start ID. The client must resume again.
func TestLateAppendAfterEarlyResumeDisconnects(t *testing.T) {
	t.Parallel()
	for _, isStored := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s := &lateAppendStore{faultyStore: newFaultyStore()}
			before, _ := openSingleNode(t, s)
			publish(t, before, push("k", "0", time.Hour))
			pushWithUnknownOutcome(t, before, time.Hour)

			a, sink := openSingleNode(t, s)
			publish(t, a, push("k", "raises the start ID", 0))
			subscribe(t, a, sink, "k", 1)
			s.failInfo.Store(true)
			a.Resync("k")
			synctest.Wait()
			s.failInfo.Store(false)
			if page, err := a.Resume(t.Context(), "k", 0); err != nil || len(page.Messages) != 1 {
				t.Fatalf("Resume returned %+v, %v; want one message", page, err)
			}
			if isStored {
				if err := s.applyDelayed(t); err != nil {
					t.Fatal(err)
				}
			}
			publish(t, a, push("k", "next", time.Hour))
			synctest.Wait()
			if got := len(sink.kicked) > 0; got != isStored {
				t.Errorf("the late append is stored: %v; the subscriber is disconnected: %v", isStored, got)
			}
		})
	}
}
