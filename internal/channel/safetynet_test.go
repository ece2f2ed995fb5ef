package channel_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// runNet runs the safety net of h as if the store had the given number of nodes.
func runNet(t *testing.T, h *channel.Hub, nodes int) {
	go h.RunSafetyNet(t.Context(), func() int { return nodes })
	synctest.Wait()
}

// openWithNet opens a hub of a cluster with two nodes, which has had a subscriber of the key "k"
// for a while.
func openWithNet(t *testing.T, backend store.Store, isOwner bool) (h *channel.Hub, received func() string) {
	h, sinks := openHub(t, backend, 1, func(c *channel.Config) {
		useDefaultTimeout(c)
		c.Owns = func(string) bool { return isOwner }
	})
	runNet(t, h, 2)
	if err := h.Load(t.Context(), "k"); err != nil {
		t.Fatal(err)
	}
	c, _, _ := subscribe(t, h, sinks[0], "k", 1)
	time.Sleep(10 * time.Second)
	return h, func() string { return textOf(sinks[0].postedTo(c)) }
}

func TestSafetyNetDeliversUnreportedMessage(t *testing.T) {
	t.Parallel()
	resume := func(ctx context.Context, h *channel.Hub) { h.Resume(ctx, "k", 0) }
	resumeShort := func(ctx context.Context, h *channel.Hub) { h.ResumeShort(ctx, "k", 0) }
	for name, test := range map[string]struct {
		isOwner bool
		act     func(context.Context, *channel.Hub)
		within  time.Duration
	}{
		"resume at the owner":       {true, resume, 5 * time.Second},
		"resume at a relay":         {false, resume, 5 * time.Second},
		"short resume at the owner": {true, resumeShort, 5 * time.Second},
		"short resume at a relay":   {false, resumeShort, 5 * time.Second},
		"blocking read":             {true, func(_ context.Context, h *channel.Hub) { h.CheckSoon("k") }, 5 * time.Second},
		"quiet key":                 {true, func(context.Context, *channel.Hub) {}, 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				backend := newFaultyStore()
				h, received := openWithNet(t, backend, test.isOwner)
				other, _ := openOwner(t, backend, "other")
				publish(t, other, push("k", "hello", time.Hour))

				test.act(t.Context(), h)
				time.Sleep(test.within)
				if got, n := received(), h.Stats.Repairs.Load(); got != "hello" || n != 1 {
					t.Errorf("the subscriber got %q after %d repairs, want the message after one", got, n)
				}
			})
		})
	}
}

func TestSafetyNetDoesNotOvertakeFeed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend := newFaultyStore()
		relay, received := openWithNet(t, backend, false)
		owner, feed := openOwner(t, backend, "owner")
		c, _, _ := subscribe(t, owner, feed, "k", 1)
		publish(t, owner, push("k", "unstored ", 0), push("k", "stored", time.Hour))

		relay.ResumeShort(t.Context(), "k", 0)
		reads := backend.infos.Load()
		time.Sleep(1500 * time.Millisecond)
		for _, m := range feed.postedTo(c) {
			relay.Flush(relay.Feed(&m))
		}
		time.Sleep(time.Minute)

		if got, n := received(), relay.Stats.Repairs.Load(); got != "unstored stored" || n != 0 {
			t.Errorf("the subscriber got %q after %d repairs, want both messages without any", got, n)
		}
		if n := backend.infos.Load() - reads; n != 0 {
			t.Errorf("the resume was followed by %d reads, want none", n)
		}
	})
}

func TestSafetyNetKeepsToItsBudget(t *testing.T) {
	t.Parallel()
	const keys = 1000
	for nodes, want := range map[int]int64{1: 0, 2: 2 * keys, 10: 2 * keys} {
		synctest.Test(t, func(t *testing.T) {
			backend := newFaultyStore()
			h, sinks := openHub(t, backend, 1, func(c *channel.Config) {
				c.Owns = func(key string) bool { return strings.HasPrefix(key, "own") }
			})
			runNet(t, h, nodes)
			for i := range keys {
				key := fmt.Sprint("own", i)
				h.Load(t.Context(), key)
				subscribe(t, h, sinks[0], key, 1)
				h.CheckSoon(key) // Load has just read the key.
				subscribe(t, h, sinks[0], fmt.Sprint("remote", i), 1)
			}

			backend.infos.Store(0)
			var total int64
			for range 15 * 60 {
				time.Sleep(time.Second)
				synctest.Wait()
				n := backend.infos.Swap(0)
				if n > int64(500/nodes) {
					t.Fatalf("one of %d nodes checked %d keys in a second", nodes, n)
				}
				total += n
			}
			if total != want {
				t.Errorf("one of %d nodes made %d checks in 15 minutes, want %d", nodes, total, want)
			}
		})
	}
}

// minuteLateStore applies each append after a minute, like a disk or a network that hangs.
type minuteLateStore struct{ *faultyStore }

func (s minuteLateStore) Append(ctx context.Context, entries []store.Entry) []error {
	time.Sleep(time.Minute)
	return s.Store.Append(context.WithoutCancel(ctx), entries)
}

// A node is alone. A push fails while its key has no listeners, and is stored after a client has
// resumed. The client must get the message, or be disconnected so that it resumes again.
func TestSafetyNetFindsLateAppend(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"shared", "local"} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				late := minuteLateStore{newFaultyStore()}
				backend := store.Store(late)
				if kind == "local" {
					backend = struct{ store.Store }{late}
				}
				h, sinks := openHub(t, backend, 1, useDefaultTimeout)
				runNet(t, h, 1)
				time.Sleep(time.Second) // The push must be later than the creation of the store.
				if r := publish(t, h, push("k", "late", time.Hour))[0]; !errors.Is(r.Err, message.ErrUnknown) {
					t.Fatalf("the push returned %+v, want ErrUnknown", r)
				}
				time.Sleep(10 * time.Second)
				c, _, _ := subscribe(t, h, sinks[0], "k", 1)
				h.Resume(t.Context(), "k", 0)

				time.Sleep(time.Minute)
				if textOf(sinks[0].postedTo(c)) != "late" && h.Stats.GapDisconnects.Load() == 0 {
					t.Error("the subscriber has not learned of the message")
				}

				time.Sleep(time.Hour)
				late.infos.Store(0)
				time.Sleep(time.Hour)
				if n := late.infos.Load(); n != 0 {
					t.Errorf("the key was still read %d times in the second hour", n)
				}
			})
		})
	}
}

// An append of the node's previous process reaches the store after a client has resumed.
func TestSafetyNetFindsAppendOfPreviousProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend := newFaultyStore()
		previous, _ := openHub(t, minuteLateStore{backend}, 1, useDefaultTimeout)
		time.Sleep(time.Second)
		publish(t, previous, push("k", "late", time.Hour))

		h, sinks := openHub(t, backend, 1, useDefaultTimeout)
		runNet(t, h, 1)
		subscribe(t, h, sinks[0], "k", 1)
		h.Resume(t.Context(), "k", 0)
		time.Sleep(6 * time.Minute)
		if n := h.Stats.Repairs.Load(); n != 1 {
			t.Errorf("the net made %d repairs, want 1", n)
		}
	})
}

// The late message's ID is below the high-water mark, so the message cannot be posted.
func TestLateAppendWakesBlockingRead(t *testing.T) {
	t.Parallel()
	for _, hasSubscriber := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			backend := newFaultyStore()
			h, sinks := openHub(t, minuteLateStore{backend}, 1, useDefaultTimeout)
			runNet(t, h, 1)
			time.Sleep(time.Second)
			publish(t, h, push("k", "late", time.Hour))
			time.Sleep(10 * time.Second)
			h.Follow(sinks[0].id, "k", 1)
			if hasSubscriber {
				subscribe(t, h, sinks[0], "k", 1)
				h.Resume(t.Context(), "k", 0)
			}

			sinks[0].wakeUps.Store(0)
			backend.failInfo.Store(true)
			time.Sleep(time.Minute)
			backend.failInfo.Store(false)
			time.Sleep(time.Minute)
			if n := sinks[0].wakeUps.Load(); n != 1 {
				t.Errorf("the read was woken %d times, want once (with a subscriber: %t)", n, hasSubscriber)
			}
		})
	}
}

// The list of missing messages is limited, so healthy keys would crowd out those that need a
// repair.
func TestSafetyNetNotesOnlyChannelsThatAreBehind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend := newFaultyStore()
		h, _ := openWithNet(t, backend, true)
		countAfterCheck := func() int {
			h.CheckSoon("k")
			time.Sleep(1500 * time.Millisecond)
			return h.CountMissing()
		}

		publish(t, h, push("k", "delivered", time.Hour))
		if n := countAfterCheck(); n != 0 {
			t.Errorf("%d messages are noted as missing from a channel that is current, want 0", n)
		}

		other, _ := openOwner(t, backend, "other")
		publish(t, other, push("k", "unreported", time.Hour))
		if n := countAfterCheck(); n != 1 {
			t.Errorf("%d messages are noted as missing after an unreported push, want 1", n)
		}
	})
}
