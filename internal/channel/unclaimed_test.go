package channel_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/store/storetest"
)

// roundTrip is how long each call of a remoteStore takes, on the fake clock of synctest.
const roundTrip = 5 * time.Millisecond

// remoteStore is a shared store with batch operations. Each append and each batch operation first
// sleeps for the duration roundTrip.
type remoteStore struct {
	store.Shared
	calls atomic.Int32
}

func newRemoteStore() *remoteStore {
	return &remoteStore{Shared: storetest.Share(memory.New(memory.Config{}))}
}

func (s *remoteStore) waitRoundTrip() {
	s.calls.Add(1)
	time.Sleep(roundTrip)
}

func (s *remoteStore) Append(ctx context.Context, entries []store.Entry) []error {
	s.waitRoundTrip()
	return s.Shared.Append(ctx, entries)
}

func (s *remoteStore) InfoBatch(ctx context.Context, keys []string) []store.Result[store.Info] {
	s.waitRoundTrip()
	return s.Shared.InfoBatch(ctx, keys)
}

func (s *remoteStore) ClaimKeyBatch(ctx context.Context, claims []store.KeyClaim) []store.Result[store.Info] {
	s.waitRoundTrip()
	return s.Shared.ClaimKeyBatch(ctx, claims)
}

// mustStore executes the push p, checks that its message was stored, and returns the message ID.
func mustStore(t *testing.T, h *channel.Hub, p message.Push) int64 {
	t.Helper()
	r := publish(t, h, p)[0]
	if r.Err != nil || !r.Stored {
		t.Errorf("push of %q to %q: %+v, want it to be stored", p.Payload, p.Key, r)
	}
	return r.ID
}

func TestPushToUnknownKeyTakesOneRoundTrip(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newRemoteStore()
		earlier, _ := openSingleNode(t, s)
		first := mustStore(t, earlier, push("k", "1", time.Hour))
		h, _ := openSingleNode(t, s)
		s.calls.Store(0)
		mustStore(t, h, push("k", "2", time.Hour))
		if calls := s.calls.Load(); calls != 1 {
			t.Errorf("the push made %d calls of the store, want 1", calls)
		}
		page, err := h.Resume(t.Context(), "k", 0)
		if err != nil || page.HasGap() || textOf(page.Messages) != "12" || page.Messages[1].Prev != first {
			t.Errorf("Resume = %+v, %v, want both messages, the second with prev %d", page, err, first)
		}
	})
}

func TestPushesToManyKeysShareRoundTrips(t *testing.T) {
	t.Parallel()
	for _, isSubscribed := range []bool{false, true} {
		t.Run(fmt.Sprint("subscribed ", isSubscribed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const keys, mostRoundTrips = 2000, 20
				h, sink := openSingleNode(t, newRemoteStore())
				began := time.Now()
				var pushers sync.WaitGroup
				for i := range keys {
					if isSubscribed {
						subscribe(t, h, sink, fmt.Sprint(i), uint32(i+1))
					}
					pushers.Go(func() { mustStore(t, h, push(fmt.Sprint(i), "x", time.Hour)) })
				}
				pushers.Wait()
				if n := time.Since(began) / roundTrip; n > mostRoundTrips {
					t.Errorf("%d pushes took %d round trips, want at most %d", keys, n, mostRoundTrips)
				}
			})
		})
	}
}

// If a key has no subscribers, the node appends to it without registering as its owner. A client
// that subscribes during that append gets the message exactly once, and before any later message.
// This also holds if another client resumes meanwhile, or if the append has an unknown outcome.
func TestSubscriberDuringUnclaimedAppendGetsTheMessage(t *testing.T) {
	t.Parallel()
	hubs := map[string]func(*testing.T, store.Store) (*channel.Hub, *sink){
		"single node": openSingleNode,
		"cluster":     func(t *testing.T, s store.Store) (*channel.Hub, *sink) { return openOwner(t, s, "a") },
	}
	answers := map[string]func([]error) []error{"stored": keepResults, "unknown": makeUnknown}
	for hubName, open := range hubs {
		for answerName, answer := range answers {
			for _, resumes := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, %s, resume %v", hubName, answerName, resumes), func(t *testing.T) {
					t.Parallel()
					synctest.Test(t, func(t *testing.T) {
						s := &gatedStore{memory.New(memory.Config{}), make(chan func([]error) []error)}
						h, sink := open(t, s)
						go publish(t, h, push("k", "1", time.Hour))
						synctest.Wait()
						c, _, _ := subscribe(t, h, sink, "k", 1)
						if resumes {
							go resumeAfterAnswer(t, h, time.Now().Add(roundTrip))
						}
						time.Sleep(roundTrip)
						s.answer <- answer
						time.Sleep(2 * time.Second)
						if got := textOf(sink.postedTo(c)); got != "1" {
							t.Errorf("the subscriber got %q, want 1", got)
						}
						publish(t, h, push("k", "2", 0))
						if got := sink.postedTo(c); textOf(got) != "12" || got[1].Prev != got[0].ID {
							t.Errorf("the subscriber got %+v, want 1, and 2 with 1 as prev", got)
						}
					})
				})
			}
		}
	}
}

// resumeAfterAnswer calls Resume for the key "k", as a reconnecting client would, while a message
// is being appended. The test will let that append return at the time "answered". Resume must not
// return the message before then, because the store's replicas may not have it yet, and a failover
// could lose it.
func resumeAfterAnswer(t *testing.T, h *channel.Hub, answered time.Time) {
	page, err := h.Resume(t.Context(), "k", 0)
	if early := time.Until(answered); err != nil || early > 0 && len(page.Messages) > 0 {
		t.Errorf("Resume = %+v, %v, %v before the append returned", page, err, early)
	}
}

// A key's IDs must keep rising when a second node writes to the key. Node "a" is the key's
// registered owner, and emits unstored messages, whose IDs the store never sees. Node "b" then
// tries to append without registering, possibly with a lower ID. The store must refuse, because the
// key has another owner. Node "b" must then take over the key, and retry with an ID above those of
// node "a".
func TestUnclaimedAppendStaysAboveUnstoredMessagesOfAnotherNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFaultyStore()
		a, sink := openOwner(t, s, "a")
		b, _ := openOwner(t, s, "b")
		subscribe(t, a, sink, "k", 1)
		var unstored int64
		// IDs are timestamps, but the fake clock stands still, and each push needs a higher ID than
		// the last. These pushes at node "a" therefore get IDs ahead of the clock. The first ID
		// that node "b" derives from the clock is lower than theirs.
		for range 3 {
			unstored = publish(t, a, push("k", "x", 0))[0].ID
		}
		if stored := mustStore(t, b, push("k", "y", time.Hour)); stored <= unstored {
			t.Errorf("the stored message has ID %d, want it above the unstored %d", stored, unstored)
		}
	})
}

func TestUnclaimedAppendFollowsAKeyThatIsAheadOfTheClock(t *testing.T) {
	t.Parallel()
	s := newFaultyStore()
	earlier, _ := openSingleNode(t, s)
	first := mustStore(t, earlier, pushAhead("k", "1", time.Minute))
	h, _ := openSingleNode(t, s)
	if second := mustStore(t, h, push("k", "2", time.Hour)); second <= first {
		t.Errorf("the second message has ID %d, want it above %d", second, first)
	}
}

func TestLateUnclaimedAppendIsRefusedAfterALaterOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &lateAppendStore{faultyStore: newFaultyStore()}
		h, _ := openSingleNode(t, s)
		pushWithUnknownOutcome(t, h, time.Hour)
		mustStore(t, h, push("k", "next", time.Hour))
		if err := s.applyDelayed(t); !errors.Is(err, store.ErrOrder) {
			t.Errorf("the late append = %v, want ErrOrder", err)
		}
	})
}

// Each node saves an ID limit, the highest ID that it may assign, in the store. A new node starts
// its IDs a little above the limits of the other nodes. Its own limit must be higher still, or it
// could not assign any ID. This must hold even if another node has just raised its limit.
func TestNodeThatJoinsRightAfterARenewalCanStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newFaultyStore()
		a, _ := openOwner(t, s, "a")
		mustStore(t, a, push("before", "x", time.Hour))
		time.Sleep(time.Minute)
		mustStore(t, a, push("before", "renews the limit", time.Hour))
		time.Sleep(time.Millisecond)
		b, _ := openOwner(t, s, "b")
		mustStore(t, b, push("k", "x", time.Hour))
	})
}

// A node appends to many keys in one batch, without knowing each key's previous message ID (Prev).
// The store fills in Prev in the slice of entries that is passed to Append, and subscribers must
// get that value. The slice is reallocated while the batch grows, so a hub that kept a reference to
// the old array would miss the Prev of the first keys.
func TestEveryKeyOfAnUnclaimedBatchLearnsItsPrev(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &gatedStore{memory.New(memory.Config{}), make(chan func([]error) []error)}
		earlier, _ := openSingleNode(t, s.Store)
		pushes := make([]message.Push, 20)
		for i := range pushes {
			pushes[i] = push(fmt.Sprint(i), "x", time.Hour)
		}
		first := publish(t, earlier, pushes...)
		h, sink := openSingleNode(t, s)
		go publish(t, h, pushes...)
		synctest.Wait()
		channels := make([]*channel.Channel, len(pushes))
		for i := range pushes {
			channels[i], _, _ = subscribe(t, h, sink, pushes[i].Key, uint32(i+1))
		}
		for isWaiting := true; isWaiting; synctest.Wait() {
			select {
			case s.answer <- keepResults:
			default:
				isWaiting = false
			}
		}
		for i, c := range channels {
			if got := sink.postedTo(c); len(got) != 1 || got[0].Prev != first[i].ID {
				t.Errorf("the subscriber of key %d got %+v, want one message with prev %d", i, got, first[i].ID)
			}
		}
	})
}
