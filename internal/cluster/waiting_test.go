package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/store/memory"
)

// maxPushWait is the default session timeout plus one second.
const maxPushWait = 7 * time.Second

// startPush starts pushes as an event loop does, and returns a channel for their results.
func (n *node) startPush(pushes ...message.Push) <-chan []message.Result {
	result := make(chan []message.Result, 1)
	results, posted := n.Start(n.sink.id, pushes, func(r []message.Result) { result <- r })
	n.Flush(posted)
	if results != nil {
		result <- results
	}
	return result
}

func storedPush(key, payload, idemKey string) message.Push {
	p := message.Push{Key: key, Payload: []byte(payload), Expire: time.Hour}
	if idemKey != "" {
		p.IdemKey = []byte(idemKey)
	}
	return p
}

// startWithCutOwner starts three nodes, of which the first cannot reach the last. It also returns a
// key of each node.
func startWithCutOwner(t *testing.T) ([]*node, []string, *faultyDialer) {
	t.Helper()
	_, _, nodes, w := startWithFaultyDialer(t)
	w.cut(nodes[2])
	waitFor(t, "the link is down", func() bool { return !nodes[0].hasLink("n3") })
	return nodes, ownedKeys(nodes), w
}

func TestWaitingPushesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	for _, ending := range []string{"the link returns", "the keys move"} {
		t.Run(ending, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				nodes, _, w := startWithCutOwner(t)
				var keys []string // Some of them will move to n1, and some to n2.
				for i := 0; len(keys) < 8; i++ {
					if key := fmt.Sprint("key", i); nodes[2].Owns(key) {
						keys = append(keys, key)
						nodes[1].subscribe(t, key)
					}
				}
				var results []<-chan []message.Result
				var want []string
				for i := range 300 {
					if i == 100 && ending == "the keys move" {
						nodes[2].registry.remove()
					} else if i == 100 {
						w.restore(nodes[2])
					}
					var batch []message.Push
					for _, key := range keys {
						batch = append(batch, storedPush(key, fmt.Sprint(i, " "), ""))
					}
					results = append(results, nodes[0].startPush(batch...))
					want = append(want, fmt.Sprint(i, " "))
					time.Sleep(7 * time.Millisecond)
				}
				for i, result := range results {
					for _, r := range <-result {
						if r.Err != nil || !r.Stored {
							t.Fatalf("batch %d: %+v", i, r)
						}
					}
				}
				for _, key := range keys {
					nodes[1].wantPayloads(t, key, want...)
				}
			})
		})
	}
}

func TestWaitingPushFailsInTimeAndDelaysNoOtherKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes, keys, _ := startWithCutOwner(t)
		nodes[1].subscribe(t, keys[1])
		began := time.Now()
		result := nodes[0].startPush(storedPush(keys[2], "waits", ""), storedPush(keys[1], "1", ""))
		nodes[0].push(t, keys[1], "2", time.Hour)
		nodes[1].wantPayloads(t, keys[1], "1", "2")
		if time.Since(began) > time.Second {
			t.Errorf("pushes to another key took %v", time.Since(began))
		}
		r := <-result
		if waited := time.Since(began); !errors.Is(r[0].Err, message.ErrUnreachable) || r[1].Err != nil || (waited-maxPushWait).Abs() > 50*time.Millisecond {
			t.Errorf("after %v, the results are %+v; want only the first to fail, after %v", waited, r, maxPushWait)
		}

		time.Sleep(2 * maxPushWait)
		began = time.Now()
		if r := nodes[0].push(t, keys[2], "x", 0); !errors.Is(r.Err, message.ErrUnreachable) || time.Since(began) > 0 {
			t.Errorf("a push over a link that has long been down returned %v after %v", r.Err, time.Since(began))
		}
	})
}

func TestWaitingPushIsDroppedWhenItsCallerLeaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes, keys, w := startWithCutOwner(t)
		nodes[2].subscribe(t, keys[2])
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		for _, ctx := range []context.Context{message.WithoutWaiting(t.Context()), message.WithoutCancel(ctx)} {
			r := nodes[0].Publish(ctx, []message.Push{storedPush(keys[2], "dropped", "")})[0]
			if !errors.Is(r.Err, message.ErrUnreachable) || time.Since(began) > 2*time.Second {
				t.Fatalf("the push returned %v after %v", r.Err, time.Since(began))
			}
		}
		w.restore(nodes[2])
		nodes[0].push(t, keys[2], "kept", time.Hour)
		nodes[2].wantPayloads(t, keys[2], "kept")
	})
}

func TestWaitingPushesHaveLimitedMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes, keys, _ := startWithCutOwner(t)
		push := message.Push{Key: keys[2], Payload: make([]byte, 1<<20)}
		for round := range 2 {
			var waiting []<-chan []message.Result
			for range 100 {
				if result := nodes[0].startPush(push); len(result) == 0 {
					waiting = append(waiting, result)
				} else if err := (<-result)[0].Err; !errors.Is(err, message.ErrUnreachable) {
					t.Fatalf("a push without room returned %v", err)
				}
			}
			if len(waiting) != 31 {
				t.Fatalf("round %d: %d pushes of 1 MiB wait, want 31", round, len(waiting))
			}
			if round == 1 {
				nodes[0].kill() // A node that stops answers its waiting pushes.
			}
			for _, result := range waiting {
				<-result
			}
			synctest.Wait()
		}
	})
}

func TestOnlyIdempotentPushesAreRepeated(t *testing.T) {
	t.Parallel()
	// The registry may remove the node before or after the link has noticed the silence.
	for _, removedAfter := range []time.Duration{2 * heartbeat, 10 * heartbeat} {
		t.Run(removedAfter.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				_, _, nodes, w := startWithFaultyDialer(t)
				key := ownedKeys(nodes)[2]
				nodes[1].subscribe(t, key)
				nodes[2].startPush(storedPush(key, "1", "a")) // The owner has stored this push, but its answer is lost.
				synctest.Wait()
				w.freeze(nodes[2])
				sent := nodes[0].startPush(storedPush(key, "1", "a"), storedPush(key, "2", "b"), storedPush(key, "lost", ""), storedPush(key, "behind", "c"))
				time.Sleep(3 * heartbeat / 2)
				held := nodes[0].startPush(storedPush(key, "3", ""))
				time.Sleep(removedAfter - 3*heartbeat/2)
				nodes[2].registry.remove()
				r := <-sent
				if !r[0].Duplicate || !r[1].Stored || r[1].Duplicate || !errors.Is(r[2].Err, message.ErrUnknown) || !errors.Is(r[3].Err, message.ErrUnknown) {
					t.Errorf("the results of the sent pushes are %+v", r)
				}
				if err := (<-held)[0].Err; err != nil {
					t.Errorf("a push after a missed heartbeat returned %v", err)
				}
				nodes[1].wantPayloads(t, key, "1", "2", "3")
			})
		})
	}
}

func TestFailedRepeatKeepsUnknownOutcome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes, w := startWithFaultyDialer(t)
		w.freeze(nodes[2])
		err := (<-nodes[0].startPush(storedPush(ownedKeys(nodes)[2], "1", "a")))[0].Err
		if !errors.Is(err, message.ErrUnknown) || errors.Is(err, message.ErrUnavailable) {
			t.Errorf("the push returned %v, want an unknown outcome", err)
		}
		if got := nodes[0].links.Stats.ForwardFailed.Load(); got != 1 {
			t.Errorf("%d pushes count as not forwarded, want 1", got)
		}
	})
}

func TestWaitingUnstoredPushReachesNodeThatNoticesLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes, keys, _ := startWithCutOwner(t)
		nodes[1].subscribe(t, keys[2])
		result := nodes[0].startPush(message.Push{Key: keys[2], Payload: []byte("1")})
		nodes[1].registry.setReporting(false)
		nodes[2].registry.remove()
		time.Sleep(heartbeat / 4)
		if len(result) > 0 {
			t.Error("the push has not waited for the node with the outdated ring")
		}
		nodes[1].registry.setReporting(true)
		nodes[1].wantPayloads(t, keys[2], "1")
	})
}

func TestPushWaitsUntilStartingNodeKnowsTheRing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := new(fakeRegistry)
		n := b.startWithoutJoin(t, b.network.listen(), sharedStore{memory.New(memory.Config{})}, "n1", nil)
		result := n.startPush(storedPush("k", "1", ""))
		if err := n.Join(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := (<-result)[0].Err; err != nil {
			t.Error(err)
		}
	})
}

// A key moves to the node on which a push waits for it. The next push needs no forwarding, but must
// stay behind the waiting one.
func TestLocalPushDoesNotOvertakeWaitingPush(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes, keys, _ := startWithCutOwner(t)
		n, key := nodes[0], keys[2]
		first := n.startPush(storedPush(key, "1", ""))
		synctest.Wait()

		nodes[1].registry.remove()
		nodes[2].registry.remove()
		waitFor(t, "the key has moved", func() bool { return n.Owns(key) })
		second := n.startPush(storedPush(key, "2", ""))
		if a, b := (<-first)[0], (<-second)[0]; a.Err != nil || b.Err != nil || a.ID >= b.ID {
			t.Errorf("the results are %+v and %+v, want increasing IDs", a, b)
		}
	})
}
