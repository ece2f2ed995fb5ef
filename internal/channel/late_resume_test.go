package channel_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// halting is like the tardy store, but the test can pause its calls with gates, which are Go
// channels. One gate blocks the next Own before it runs, and the other blocks the next Info before
// it returns. Closing a gate lets the call continue.
type halting struct {
	*tardy
	own, info atomic.Pointer[chan struct{}]
}

func halt(gate *atomic.Pointer[chan struct{}]) {
	if g := gate.Swap(nil); g != nil {
		<-*g
	}
}

func (s *halting) Own(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	halt(&s.own)
	return s.tardy.Own(ctx, key, owner)
}

func (s *halting) Info(ctx context.Context, key string) (store.Info, error) {
	defer halt(&s.info)
	return s.tardy.Info(ctx, key)
}

// startsAgain returns a restarted single node. Its previous process stored one message of the key
// "k", and then abandoned an append. The last result is the ID of the stored message.
func startsAgain(t *testing.T, backend store.Store) (a *channel.Hub, sink *sink, first int64) {
	t.Helper()
	before, _ := alone(t, backend)
	first = publish(t, before, push("k", "1", time.Hour))[0].Mid
	giveUp(t, before, time.Hour)
	a, sink = alone(t, backend)
	return a, sink, first
}

// resumesUpToDate resumes a client at mid and checks that it has missed nothing so far.
func resumesUpToDate(t *testing.T, h *channel.Hub, id int64) {
	t.Helper()
	if p, err := h.Resume(t.Context(), "k", id, true); err != nil || !p.Last || len(p.Messages) > 0 {
		t.Fatalf("Resume: %+v, %v", p, err)
	}
}

// isTold checks that the subscriber of c got the late message, or was disconnected before any
// message.
func isTold(t *testing.T, s *sink, c *channel.Channel, next string) {
	t.Helper()
	if got := textOf(s.of(c)); got != "late"+next && (len(s.after) == 0 || s.after[0] > 0) {
		t.Errorf("the subscriber was posted %q, and closed after %v messages", got, s.after)
	}
}

// A client resumes at a node that has forgotten the key or has just started, and then an abandoned
// append is stored. The client gets that message, or is disconnected before any later one.
func TestWhoResumedIsToldOfWhatIsCarriedOutLate(t *testing.T) {
	t.Parallel()
	for name, starts := range map[string]bool{"forgotten": false, "started": true} {
		for next, expire := range map[string]time.Duration{"live": 0, "stored": time.Hour} {
			t.Run(name+", then "+next, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					s := &tardy{picky: newPicky()}
					a, sink := alone(t, s)
					first := publish(t, a, push("k", "1", time.Hour))[0].Mid
					giveUp(t, a, time.Hour)
					if starts {
						a, sink = alone(t, s)
					}
					c, _, _ := subscribe(t, a, sink, "k", 1)
					resumesUpToDate(t, a, first)
					if err := s.land(t); err != nil {
						t.Fatal(err)
					}
					if r := publish(t, a, push("k", next, expire))[0]; r.Err != nil {
						t.Fatal(r.Err)
					}
					isTold(t, sink, c, next)
				})
			})
		}
	}
}

// A client that resumed at a relay is also disconnected if a message is stored late below the
// relay's position, even if the relay has become the owner by then.
func TestWhoResumedAtARelayIsTold(t *testing.T) {
	t.Parallel()
	for name, owns := range map[string]bool{"fed": false, "becomes owner": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &tardy{picky: newPicky()}
				before, _ := owner(t, s, "a")
				first := publish(t, before, push("k", "1", time.Hour))[0].Mid
				giveUp(t, before, time.Hour)
				time.Sleep(1500 * time.Millisecond) // node a restarts after this pause
				var bOwns atomic.Bool
				a, atA := open(t, s, 2, func(c *channel.Config) {
					c.Node, c.StoreTimeout, c.Owns = "a", time.Second, func(string) bool { return !bOwns.Load() }
				})
				b, atB := open(t, s, 1, func(c *channel.Config) {
					c.Node, c.StoreTimeout, c.Owns = "b", time.Second, func(string) bool { return bOwns.Load() }
				})
				subscribe(t, a, atA[0], "k", 1)
				link, _, upTo, err := a.FollowFor(t.Context(), atA[1].id, "k", b.Relay("k"), 1)
				if err != nil {
					t.Fatal(err)
				}
				b.Followed("k", upTo)
				c, _, _ := subscribe(t, b, atB[0], "k", 1)
				resumesUpToDate(t, b, first)
				if err := s.land(t); err != nil {
					t.Fatal(err)
				}
				pushed := a
				if owns {
					bOwns.Store(true)
					b.Reown()
					pushed = b
				}
				if r := publish(t, pushed, push("k", "next", time.Hour))[0]; r.Err != nil {
					t.Fatal(r.Err)
				}
				for _, m := range atA[1].of(link) {
					b.Flush(b.Feed(&m))
				}
				time.Sleep(5 * time.Second)
				isTold(t, atB[0], c, "next")
			})
		})
	}
}

// A client that resumes while the key is being claimed also learns of a late message.
func TestWhoResumedWhileTheKeyIsBeingOwnedIsTold(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, gate := &halting{tardy: &tardy{picky: newPicky()}}, make(chan struct{})
		a, sink, first := startsAgain(t, s)
		c, _, _ := subscribe(t, a, sink, "k", 1)
		s.own.Store(&gate)
		done := make(chan []message.Receipt, 1)
		go func() { done <- a.Publish(t.Context(), []message.Push{push("k", "next", 0)}) }()
		synctest.Wait()
		resumesUpToDate(t, a, first)
		if err := s.land(t); err != nil {
			t.Fatal(err)
		}
		close(gate)
		if r := (<-done)[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
		isTold(t, sink, c, "next")
	})
}

// A resume does not report a client as up to date based on an answer of the store that is older
// than the channel's state.
func TestAResumeWithAnOldAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, gate := &halting{tardy: &tardy{picky: newPicky()}}, make(chan struct{})
		a, sink, first := startsAgain(t, s)
		subscribe(t, a, sink, "k", 1)
		s.info.Store(&gate)
		pages := make(chan channel.Page, 1)
		go func() {
			p, _ := a.Resume(t.Context(), "k", first, true)
			pages <- p
		}()
		synctest.Wait()
		if err := s.land(t); err != nil {
			t.Fatal(err)
		}
		publish(t, a, push("k", "next", 0))
		close(gate)
		if p := <-pages; textOf(p.Messages) != "late" && len(sink.after) == 0 {
			t.Errorf("the device is up to date with %+v, and was not closed", p)
		}
	})
}

// A restarted single node whose store is unreachable must not let unstored messages hide an append
// that its previous process abandoned.
func TestALiveMessageOfANodeThatHasStartedHidesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &tardy{picky: newPicky()}
		before, _ := alone(t, s)
		first := publish(t, before, push("k", "1", time.Hour))[0].Mid
		m := idem("once", "k", "late")
		publish(t, before, m)
		a, sink := alone(t, s)
		c, _, _ := subscribe(t, a, sink, "k", 1)
		resumesUpToDate(t, a, first)
		s.away.Store(true)
		live := publish(t, a, push("k", "live", 0))[0]
		a.Unsubscribe(sink.id, c) // the client has seen the unstored message and disconnects
		s.away.Store(false)
		if err := s.land(t); err != nil || live.Err != nil {
			return // it is correct to refuse either the late append or the unstored push
		}
		m.Payload = []byte("again")
		if r := publish(t, a, m)[0]; !r.Duplicate {
			t.Fatalf("the push again: %+v", r)
		}
		subscribe(t, a, sink, "k", 1)
		if p, err := a.Resume(t.Context(), "k", live.Mid, true); err != nil || len(p.Messages) == 0 && !p.Gap {
			t.Errorf("the device is told of nothing, and the push is acknowledged: %+v, %v", p, err)
		}
	})
}

// A node may have stored and emitted messages of a key that it does not own. Its high-water mark
// does not move back when the owner reports a lower one.
func TestAPlaceIsNotBeforeWhatWasReleased(t *testing.T) {
	backend := &shared{Store: memory.New(memory.Config{})}
	all := members(t, backend, "a", "b")
	b := all[1]
	resume := func() channel.Page {
		page, err := b.Resume(t.Context(), "k", 0, true)
		if err != nil {
			t.Error(err)
		}
		return page
	}
	c := b.subscribe(t, "k")
	var once sync.Once
	// The key is still empty, so this resume loads the relay without giving it a position.
	backend.owning = func() { once.Do(func() { resume() }) }
	r := b.push(t, "k", "stored here", time.Minute)
	b.sees(t, c, 1)
	if _, err := b.Delete(t.Context(), "k", r.Mid); r.Err != nil || err != nil {
		t.Fatal(r.Err, err)
	}
	b.Followed("k", 0)
	if page := resume(); !page.Gap {
		t.Errorf("resumed after 0: %+v; message %d is gone, and nobody is told", page, r.Mid)
	}
}
