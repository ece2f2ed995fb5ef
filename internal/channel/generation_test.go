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

// tardy is a shared store that returns ErrUnknown for an append of the message "late". It applies
// that append only when the test calls its land method.
type tardy struct {
	*picky
	kept atomic.Pointer[[]store.Entry]
}

func (s *tardy) Append(ctx context.Context, entries []store.Entry) []error {
	if string(entries[0].Payload) == "late" {
		s.kept.Store(&entries)
		return all(entries, store.ErrUnknown)
	}
	return s.picky.Append(ctx, entries)
}

func (s *tardy) land(t *testing.T) error { return s.picky.Append(t.Context(), *s.kept.Load())[0] }

// giveUp pushes a message to k whose outcome is unknown.
func giveUp(t *testing.T, a *channel.Hub, expire time.Duration) {
	t.Helper()
	if r := publish(t, a, push("k", "late", expire))[0]; !errors.Is(r.Err, store.ErrUnknown) {
		t.Fatalf("the push of which nothing is known: %+v", r)
	}
}

// liveAboveLate checks that an unstored push succeeds, and that the store then refuses the
// abandoned append.
func liveAboveLate(t *testing.T, a *channel.Hub, s *tardy) {
	t.Helper()
	if r := publish(t, a, push("k", "live", 0))[0]; r.Err != nil {
		t.Errorf("live-only push when the store was read: %+v", r)
	}
	if err := s.land(t); err == nil {
		t.Error("the store has taken what was given up, below a live-only message")
	}
}

// Once the hub has read a key and not found the message of an abandoned append, the store must
// refuse that append. Otherwise the message would be stored after later ones had been emitted. This
// holds if a subscriber stays connected, and also if the channel is dropped in between.
func TestAnAppendThatIsCarriedOutLate(t *testing.T) {
	t.Parallel()
	for name, listens := range map[string]bool{"heard": true, "forgotten": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &tardy{picky: newPicky()}
				a, sink := owner(t, s, "a")
				var c *channel.Channel
				want := "1live2"
				if listens {
					c, _, _ = subscribe(t, a, sink, "k", 1)
				}
				publish(t, a, push("k", "1", time.Hour), push("other", "1", time.Hour))
				giveUp(t, a, time.Hour)
				time.Sleep(5 * time.Second)
				if !listens {
					c, _, _ = subscribe(t, a, sink, "k", 1)
					want = "live2"
				}
				liveAboveLate(t, a, s)
				if r := publish(t, a, push("k", "2", time.Hour), push("other", "2", time.Hour)); r[0].Err != nil || r[1].Err != nil {
					t.Errorf("the next pushes: %+v", r)
				}
				if got := textOf(sink.of(c)); got != want {
					t.Errorf("the subscriber was posted %q, want %q", got, want)
				}
			})
		})
	}
}

// While the store is unreachable, a key whose last append has an unknown outcome stays claimed.
// Unstored messages are still delivered, with IDs below that append's.
func TestAKeyInDoubtStaysOwnedWhileTheStoreIsAway(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &tardy{picky: newPicky()}
		a, sink := owner(t, s, "a")
		c, _, _ := subscribe(t, a, sink, "k", 1)
		publish(t, a, push("k", "1", time.Hour))
		time.Sleep(100 * time.Millisecond)
		s.away.Store(true)
		giveUp(t, a, time.Hour)
		for range 3 {
			time.Sleep(time.Second)
			if r := publish(t, a, push("k", "live", 0))[0]; r.Err != nil {
				t.Errorf("live-only push while the store is away: %+v", r)
			}
		}
		s.away.Store(false)
		if err := s.land(t); err != nil {
			t.Errorf("what was given up is refused, though its key is not owned anew: %v", err)
		}
		time.Sleep(5 * time.Second)
		if got := textOf(sink.of(c)); got != "1livelivelivelate" {
			t.Errorf("the subscriber was posted %q", got)
		}
	})
}

// Resetting an unused channel must not allow the store to accept an append that was abandoned
// earlier.
func TestDoubtOutlivesTheUseOfAKey(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*channel.Hub){
		"the ring changes":   func(h *channel.Hub) { h.Reown() },
		"others have stored": func(h *channel.Hub) { h.Look("k") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &tardy{picky: newPicky()}
				a, sink := owner(t, s, "a")
				publish(t, a, push("k", "1", time.Hour))
				giveUp(t, a, time.Hour)
				change(a)
				c, _, _ := subscribe(t, a, sink, "k", 1)
				time.Sleep(5 * time.Second)
				liveAboveLate(t, a, s)
				time.Sleep(5 * time.Second)
				publish(t, a, push("k", "2", time.Hour))
				if got := textOf(sink.of(c)); got != "live2" && got != "1live2" {
					t.Errorf("the subscriber was posted %q", got)
				}
			})
		})
	}
}

// A node that regains a key for which it abandoned an append claims the key again, even if nobody
// pushed to it in the meantime.
func TestDoubtOutlivesAnotherOwner(t *testing.T) {
	t.Parallel()
	for name, hasSubscribers := range map[string]bool{"heard": true, "unheard": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &tardy{picky: newPicky()}
				var isRemote atomic.Bool
				a, sinks := open(t, s, 1, func(c *channel.Config) {
					c.Node, c.StoreTimeout, c.Owns = "a", time.Second, func(string) bool { return !isRemote.Load() }
				})
				if hasSubscribers {
					subscribe(t, a, sinks[0], "k", 1)
				}
				publish(t, a, push("k", "1", time.Hour))
				giveUp(t, a, time.Hour)
				isRemote.Store(true)
				a.Reown()
				a.Relay("k")
				a.Followed("k", (*s.kept.Load())[0].Prev)
				a.Look("k")
				time.Sleep(2 * time.Second)
				isRemote.Store(false)
				a.Reown()
				if !hasSubscribers {
					subscribe(t, a, sinks[0], "k", 1)
				}
				time.Sleep(5 * time.Second)
				liveAboveLate(t, a, s)
			})
		})
	}
}

// partly is like the tardy store, but Own and Info fail for the key "k" while its gone flag is set.
type partly struct {
	*tardy
	gone atomic.Bool
}

func (s *partly) Own(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	if key == "k" && s.gone.Load() {
		return store.Info{}, store.ErrUnavailable
	}
	return s.tardy.Own(ctx, key, owner)
}

func (s *partly) Info(ctx context.Context, key string) (store.Info, error) {
	if key == "k" && s.gone.Load() {
		return store.Info{}, store.ErrUnavailable
	}
	return s.tardy.Info(ctx, key)
}

// While one server of a sharded store is unreachable, the unstored messages of its keys continue,
// and successful calls to the other servers do not disturb them.
func TestAPartOfTheStoreIsAway(t *testing.T) {
	t.Parallel()
	for name, pushes := range map[string][]message.Push{
		"alone": nil, "others are pushed to": {push("other", "", time.Hour), push("another", "", 0)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &partly{tardy: &tardy{picky: newPicky()}}
				a, sink := owner(t, s, "a")
				c, _, _ := subscribe(t, a, sink, "k", 1)
				subscribe(t, a, sink, "another", 2)
				publish(t, a, push("k", "1", time.Hour))
				time.Sleep(100 * time.Millisecond)
				begun := s.begun.Load()
				s.gone.Store(true)
				giveUp(t, a, time.Hour)
				for range 3 {
					time.Sleep(time.Second)
					for _, r := range publish(t, a, append(pushes, push("k", "live", 0))...) {
						if r.Err != nil {
							t.Errorf("push while a part of the store is away: %v", r.Err)
						}
					}
				}
				if got := textOf(sink.of(c)); got != "1livelivelive" {
					t.Errorf("the subscriber was posted %q", got)
				}
				if now := s.begun.Load(); now != begun {
					t.Errorf("%d epochs were begun, of no use", now-begun)
				}
				s.gone.Store(false)
				time.Sleep(5 * time.Second)
				liveAboveLate(t, a, s.tardy)
			})
		})
	}
}

// alone opens a hub that shares its store with no other node.
func alone(t *testing.T, backend store.Store) (*channel.Hub, *sink) {
	t.Helper()
	h, sinks := open(t, backend, 1, func(c *channel.Config) { c.StoreTimeout = time.Second })
	return h, sinks[0]
}

// A single node also makes the store refuse abandoned appends, both its own and those of its
// previous process.
func TestANodeAloneIsNotOvertaken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &tardy{picky: newPicky()}
		before, _ := alone(t, s)
		publish(t, before, push("k", "0", time.Hour))
		giveUp(t, before, time.Hour)
		crashed := s.kept.Load()

		a, sink := alone(t, s)
		c, _, _ := subscribe(t, a, sink, "k", 1)
		for _, payload := range []string{"1", "2"} {
			if r := publish(t, a, push("k", payload, 0))[0]; r.Err != nil || r.Subscribers != 1 {
				t.Errorf("live-only push of a node that has started: %+v", r)
			}
		}
		giveUp(t, a, time.Hour)
		if err := s.picky.Append(t.Context(), *crashed)[0]; err == nil {
			t.Error("the store has taken what an earlier process gave up, below live-only messages")
		}
		time.Sleep(5 * time.Second)
		liveAboveLate(t, a, s)
		if r := publish(t, a, push("k", "3", time.Hour))[0]; r.Err != nil {
			t.Errorf("the next push: %+v", r)
		}
		if got := textOf(sink.of(c)); got != "12live3" {
			t.Errorf("the subscriber was posted %q, want 12live3", got)
		}
	})
}

// While its store is unreachable, a single node delivers unstored messages even for unclaimed keys,
// unless an abandoned append may still arrive.
func TestANodeAloneWithoutItsStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &tardy{picky: newPicky()}
		a, sink := alone(t, s)
		c, _, _ := subscribe(t, a, sink, "k", 1)
		l, _, _ := subscribe(t, a, sink, "l", 2)
		s.away.Store(true)
		for range 2 {
			if r := publish(t, a, push("k", "live", 0))[0]; r.Err != nil || r.Subscribers != 1 {
				t.Errorf("live-only push while the store is away: %+v", r)
			}
		}
		s.away.Store(false)
		publish(t, a, push("k", "stored", time.Hour))
		time.Sleep(100 * time.Millisecond)
		s.away.Store(true)
		giveUp(t, a, time.Hour)
		if r := publish(t, a, push("k", "live", 0))[0]; r.Err != nil {
			t.Errorf("live-only push to a key that is owned: %+v", r)
		}
		if r := publish(t, a, push("l", "live", 0))[0]; !errors.Is(r.Err, store.ErrUnavailable) {
			t.Errorf("live-only push to a key that is not owned: %+v", r)
		}
		s.away.Store(false)
		time.Sleep(5 * time.Second)
		if r := publish(t, a, push("l", "live", 0))[0]; r.Err != nil {
			t.Errorf("live-only push when the store is back: %+v", r)
		}
		if got, want := textOf(sink.of(c))+" "+textOf(sink.of(l)), "livelivestoredlive live"; got != want {
			t.Errorf("the subscribers were posted %q, want %q", got, want)
		}
	})
}

// An abandoned append is stored after all, but its message expires before the hub reads it, and
// Info fails for a while. Later messages must still have it as their prev, and the subscribers are
// disconnected.
func TestAnExpiredMessageInDoubt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &tardy{picky: newPicky()}
		a, sink := owner(t, s, "a")
		c, _, startID := subscribe(t, a, sink, "k", 1)
		publish(t, a, push("k", "1", time.Hour))
		giveUp(t, a, 10*time.Millisecond)
		if err := s.land(t); err != nil {
			t.Fatal(err)
		}
		time.Sleep(50 * time.Millisecond)
		s.blank.Store(true)
		for range 3 {
			publish(t, a, push("k", "live", 0))
			time.Sleep(time.Second)
		}
		s.blank.Store(false)
		time.Sleep(3 * time.Second)
		publish(t, a, push("k", "live", 0))
		last := startID
		for _, m := range sink.of(c) {
			if late := (*s.kept.Load())[0].Mid; m.Mid > late && m.Prev < late {
				t.Errorf("message %d has prev %d, and %d is stored", m.Mid, m.Prev, late)
			}
			if m.Mid <= last {
				t.Errorf("message %d comes after %d", m.Mid, last)
			}
			last = m.Mid
		}
		if len(sink.kicked) == 0 {
			t.Error("who listened was not closed, though a message is gone")
		}
	})
}

// landsLate applies the abandoned append and makes the store reachable again. It then checks that
// the subscriber of c has received the wanted messages.
func (s *tardy) landsLate(t *testing.T, sink *sink, c *channel.Channel, want string) {
	t.Helper()
	if err := s.land(t); err != nil {
		t.Fatal(err)
	}
	s.away.Store(false)
	time.Sleep(5 * time.Second)
	if got := textOf(sink.of(c)); got != want {
		t.Errorf("the subscriber was posted %q, want %s", got, want)
	}
}

// Two appends have an unknown outcome, and a stored message between them resolves the first. The
// second must be tracked independently of the first.
func TestASecondDoubt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &tardy{picky: newPicky()}
		a, sink := owner(t, s, "a")
		c, _, _ := subscribe(t, a, sink, "k", 1)
		publish(t, a, push("k", "1", time.Hour))
		giveUp(t, a, time.Hour)
		s.away.Store(true) // Append still works
		time.Sleep(100 * time.Millisecond)
		if r := publish(t, a, push("k", "2", time.Hour))[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
		time.Sleep(100 * time.Millisecond)
		giveUp(t, a, time.Hour)
		for range 3 {
			publish(t, a, push("k", "live", 0))
			time.Sleep(time.Second)
		}
		s.landsLate(t, sink, c, "12livelivelivelate")
	})
}

// A duplicate push stores nothing, so it does not resolve an earlier append with an unknown
// outcome. An unstored message that follows the duplicate must still get an ID below that append's.
func TestADoubtOutlivesADuplicate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &tardy{picky: newPicky()}
		a, sink := owner(t, s, "a")
		c, _, _ := subscribe(t, a, sink, "k", 1)
		publish(t, a, idem("once", "k", "1"))
		time.Sleep(100 * time.Millisecond)
		giveUp(t, a, time.Hour)
		s.away.Store(true) // Append still works
		if r := publish(t, a, idem("once", "k", "1"), push("k", "live", 0)); !r[0].Duplicate || r[1].Err != nil {
			t.Errorf("a push again and a live-only one: %+v", r)
		}
		s.landsLate(t, sink, c, "1livelate")
	})
}
