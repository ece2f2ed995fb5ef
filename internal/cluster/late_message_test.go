package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// laggingStore is one node's slow connection to a shared store.
type laggingStore struct {
	sharedStore
	appendDelay time.Duration // the time until the store applies an append
	infoDelay   time.Duration // the time until the answer of Info reaches the node
}

// Append loses the store's answer if the first payload is "?".
func (s laggingStore) Append(ctx context.Context, entries []store.Entry) []error {
	time.Sleep(s.appendDelay)
	results := s.Store.Append(ctx, entries)
	if string(entries[0].Payload) == "?" {
		results[0] = store.ErrUnknown
	}
	return results
}

func (s laggingStore) Info(ctx context.Context, key string) (store.Info, error) {
	defer time.Sleep(s.infoDelay)
	return s.Store.Info(ctx, key)
}

// A key moves while its former owner appends a message. The new owner is notified of the message
// while it waits for the answer to an older read. Subscribers must not need another push.
func TestMessageStoredWhileNewOwnerLoadsIsDelivered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const key = "user-0"
		b, shared := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
		slow := laggingStore{sharedStore: shared, appendDelay: 3 * time.Second}
		former, relay := b.start(t, slow, "n1", nil), b.start(t, slow, "n2", nil)
		waitFor(t, "all links are up", func() bool { return allLinked([]*node{former, relay}) })
		if relay.Owns(key) {
			former, relay = relay, former
		}
		relay.subscribe(t, key)
		former.push(t, key, "1", time.Hour)
		pushed := make(chan error, 1)
		go func() { pushed <- former.push(t, key, "2", time.Hour).Err }()
		synctest.Wait()
		owner := b.start(t, laggingStore{sharedStore: shared, infoDelay: 4 * time.Second}, "n3", nil)
		if err := <-pushed; err != nil || !owner.Owns(key) {
			t.Fatalf("the push returned %v; the key has moved: %t", err, owner.Owns(key))
		}
		relay.wantPayloads(t, key, "1", "2")
	})
}

// An append has an unknown outcome while its key has no subscribers. A client that later resumes
// on another node must get the message without another push.
func TestUnknownAppendReachesLaterRelay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, shared := new(fakeRegistry), laggingStore{sharedStore: sharedStore{memory.New(memory.Config{})}}
		nodes := []*node{b.start(t, shared, "n1", nil), b.start(t, shared, "n2", nil)}
		waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
		owner, relay, key := nodes[0], nodes[1], ownedKeys(nodes)[0]
		first := owner.push(t, key, "1", time.Hour)
		if r := owner.push(t, key, "?", time.Hour); !errors.Is(r.Err, store.ErrUnknown) {
			t.Fatalf("the push returned %+v, want ErrUnknown", r)
		}
		time.Sleep(time.Minute)
		relay.subscribe(t, key)
		page, err := relay.Resume(t.Context(), key, first.ID)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(payloadsOf(page.Messages), []string{"?"}) {
			relay.wantPayloads(t, key, "?")
		}
	})
}

// lateStore reports an unknown outcome for its first append of the payload "?", and applies that
// append five seconds later.
type lateStore struct {
	sharedStore
	hasDelayed atomic.Bool
}

func (s *lateStore) Append(ctx context.Context, entries []store.Entry) []error {
	if string(entries[0].Payload) != "?" || s.hasDelayed.Swap(true) {
		return s.Store.Append(ctx, entries)
	}
	late := slices.Clone(entries)
	time.AfterFunc(5*time.Second, func() { s.Store.Append(context.Background(), late) })
	return []error{store.ErrUnknown}
}

// A key gets its first subscriber while an append is on its way to the store. If the owner still
// has the key's channel, the message is either refused or delivered. In any case, the subscriber
// has the message once after the push is repeated.
func TestLateAppendReachesFirstSubscriber(t *testing.T) {
	t.Parallel()
	for i, place := range []string{"owner", "relay"} {
		for _, isCached := range []bool{true, false} {
			t.Run(fmt.Sprint(place, " cached ", isCached), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { testLateAppend(t, i, isCached) })
			})
		}
	}
}

func testLateAppend(t *testing.T, subscriberNode int, isCached bool) {
	b, shared := new(fakeRegistry), &lateStore{sharedStore: sharedStore{memory.New(memory.Config{})}}
	nodes := []*node{b.start(t, shared, "n1", nil), b.start(t, shared, "n2", nil)}
	waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
	owner, subscriber, key := nodes[0], nodes[subscriberNode], ownedKeys(nodes)[0]
	var first int64
	if isCached {
		first = owner.push(t, key, "1", time.Hour).ID
	}
	pushes := []message.Push{{Key: key, Payload: []byte("?"), Expire: time.Hour, IdemKey: []byte("once")}}
	if r := owner.Publish(t.Context(), pushes)[0]; !errors.Is(r.Err, store.ErrUnknown) {
		t.Fatalf("the push returned %+v, want ErrUnknown", r)
	}
	time.Sleep(2 * time.Second)
	subscriber.subscribe(t, key)
	time.Sleep(time.Minute)
	info, err := shared.Info(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	if isCached && info.Last > first {
		subscriber.wantPayloads(t, key, "?")
	}
	if r := owner.Publish(t.Context(), pushes)[0]; r.Err != nil {
		t.Fatal(r.Err)
	}
	time.Sleep(time.Minute)
	subscriber.wantPayloads(t, key, "?")
}

// The owner finds that it has missed a message that no longer exists. The subscribers on other
// nodes must be disconnected too, so that they get their gap notice without another push.
func TestGapAtOwnerReachesRelays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, shared, nodes := startThreeNodes(t)
		owner, relay, key := nodes[0], nodes[1], ownedKeys(nodes)[0]
		relay.subscribe(t, key)
		new(fakeRegistry).start(t, shared, "interim", nil).push(t, key, "expires", time.Second)
		time.Sleep(time.Minute)

		owner.hub.Resync(key)
		waitFor(t, "the subscriber is disconnected", func() bool { return relay.hub.Stats.GapDisconnects.Load() > 0 })
	})
}

// unreadableStore fails to report the last IDs of keys while isDown is set.
type unreadableStore struct {
	sharedStore
	isDown atomic.Bool
}

func (s *unreadableStore) Info(ctx context.Context, key string) (store.Info, error) {
	if s.isDown.Load() {
		return store.Info{}, store.ErrUnavailable
	}
	return s.Store.Info(ctx, key)
}

// An owner that cannot read the store begins a feed at an estimated ID. A client on the relay reads
// the store, and then a late append adds a message below the estimate. The client must be asked to
// read again, whether the append arrives before or after the owner's first read.
func TestLateAppendBelowEstimatedFeedReachesRelay(t *testing.T) {
	t.Parallel()
	for _, ownerReadsFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			b, shared := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
			failing := &unreadableStore{sharedStore: shared}
			nodes := []*node{b.start(t, failing, "n1", nil), b.start(t, shared, "n2", nil)}
			waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
			owner, relay, key := nodes[0], nodes[1], ownedKeys(nodes)[0]

			late := message.Message{Key: key, ID: message.IDAt(time.Now()), Expires: time.Now().Add(time.Hour)}
			time.Sleep(time.Minute)
			owner.push(t, key, "raises the estimate", 0)
			time.Sleep(time.Minute)
			owner.hub.Resync(key) // The owner forgets the key's last ID.

			failing.isDown.Store(true)
			relay.subscribe(t, key)
			if _, err := relay.Resume(t.Context(), key, 0); err != nil {
				t.Fatal(err)
			}
			if ownerReadsFirst {
				failing.isDown.Store(false)
				time.Sleep(time.Minute)
			}
			if err := shared.Append(t.Context(), []store.Entry{{Message: late}})[0]; err != nil {
				t.Fatal(err)
			}

			failing.isDown.Store(false)
			owner.hub.Resync(key)
			time.Sleep(time.Minute)
			if relay.hub.Stats.GapDisconnects.Load() == 0 {
				t.Errorf("the subscriber was not asked to resume; the owner read first: %t", ownerReadsFirst)
			}
		})
	}
}
