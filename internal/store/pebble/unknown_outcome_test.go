package pebble_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/testkit"
)

// nopSink is a sink that does nothing.
type nopSink struct{}

func (nopSink) Post(*channel.Channel, uint32, *message.Message)     {}
func (nopSink) Kick(*channel.Channel, uint32, []uint64, chan<- int) {}
func (nopSink) DisconnectForGap(*channel.Channel, uint32)           {}
func (nopSink) Flush()                                              {}
func (nopSink) IsFull() bool                                        { return false }
func (nopSink) AwaitRoom()                                          {}

// recordingSink is a sink that records the IDs of the messages posted to it.
type recordingSink struct {
	nopSink
	mu  sync.Mutex
	ids []int64
}

func (l *recordingSink) Post(_ *channel.Channel, _ uint32, m *message.Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ids = append(l.ids, m.ID)
}

// runHubWithSubscriber runs a hub on s, and returns it with a sink that is subscribed to the key
// "k". It closes s when the test ends.
func runHubWithSubscriber(t *testing.T, s store.Store) (*channel.Hub, *recordingSink) {
	t.Helper()
	hub, err := channel.Open(t.Context(), channel.Config{Store: s, Node: "n"})
	if err != nil {
		t.Fatal(err)
	}
	received := new(recordingSink)
	sink := hub.Attach(received)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { hub.Run(ctx) })
	t.Cleanup(func() {
		stop()
		running.Wait()
		s.Close()
	})
	if _, _, _, err := hub.Subscribe(sink, "k", 1); err != nil {
		t.Fatal(err)
	}
	return hub, received
}

// syncGate blocks each sync until the test releases it, as long as isClosed is set.
type syncGate struct {
	isClosed atomic.Bool
	syncs    chan struct{} // gets a value for each blocked sync
	release  chan struct{} // a send releases one blocked sync, and closing the channel releases all
}

func (g *syncGate) MaybeError(op errorfs.Op) error {
	if isSync(op) && g.isClosed.Load() {
		g.syncs <- struct{}{}
		<-g.release
	}
	return nil
}

func (*syncGate) String() string { return "gated" }

// signalingStore is a store that signals the start of each Append.
type signalingStore struct {
	*pebble.Store
	began chan struct{}
}

func (s *signalingStore) Append(ctx context.Context, e []store.Entry) []error {
	s.began <- struct{}{}
	return s.Store.Append(ctx, e)
}

// An append is queued behind another append that has timed out. The queued append then starts, and
// also times out before its sync completes. The hub must not emit later messages meanwhile, because
// the message may still be stored although it cannot be read yet.
func TestLaterMessagesWaitForTimedOutCommit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testLaterMessagesWaitForTimedOutCommit)
}

func testLaterMessagesWaitForTimedOutCommit(t *testing.T) {
	g := &syncGate{syncs: make(chan struct{}, 100), release: make(chan struct{})}
	inner, err := openQuiet(pebble.Config{Dir: "data", FS: errorfs.Wrap(vfs.NewMem(), g)})
	if err != nil {
		t.Fatal(err)
	}
	s := &signalingStore{Store: inner, began: make(chan struct{}, 100)}
	hub, received := runHubWithSubscriber(t, s)
	openGate := sync.OnceFunc(func() {
		g.isClosed.Store(false)
		close(g.release)
	})
	t.Cleanup(openGate)
	push := func(p message.Push) message.Result {
		p.Payload = []byte("p")
		return hub.Publish(t.Context(), []message.Push{p})[0]
	}
	uncertain := message.Push{Key: "k", Expire: time.Hour, IdemKey: []byte("once")}
	for _, key := range []string{"k", "other"} {
		if r := push(message.Push{Key: key, Expire: time.Hour}); r.Err != nil {
			t.Fatal(r.Err)
		}
		<-s.began
	}
	g.isClosed.Store(true)
	if r := push(message.Push{Key: "other", Expire: time.Hour}); !errors.Is(r.Err, message.ErrUnknown) {
		t.Fatalf("the push whose sync blocks: %v, want %v", r.Err, message.ErrUnknown)
	}
	<-s.began
	<-g.syncs
	var second message.Result
	var pushing sync.WaitGroup
	pushing.Go(func() { second = push(uncertain) })
	<-s.began
	synctest.Wait() // The second append is now queued.
	g.release <- struct{}{}
	<-g.syncs
	pushing.Wait()
	if !errors.Is(second.Err, message.ErrUnknown) {
		t.Fatalf("the queued push: %v, want %v", second.Err, message.ErrUnknown)
	}
	for range 3 { // Push unstored messages while the commit is still in progress.
		push(message.Push{Key: "k"})
	}
	openGate()
	var again message.Result
	testkit.Eventually(t, "the repeated push succeeds", func() bool {
		again = push(uncertain)
		return again.Err == nil
	})
	received.mu.Lock()
	defer received.mu.Unlock()
	if !again.Duplicate || !slices.IsSorted(received.ids) || !slices.Contains(received.ids, again.ID) {
		t.Errorf("the push that was acknowledged as %d (duplicate: %v) was not emitted in order; emitted: %d", again.ID, again.Duplicate, received.ids)
	}
}

// The message of a push whose sync failed may appear in the store after the store is reopened.
// Until then the hub must not emit later messages, although the failed store is readable and lacks
// the message. The subscriber must get the message in the end.
func TestLaterMessagesWaitForOutcomeOfFailedSync(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testLaterMessagesWaitForOutcomeOfFailedSync)
}

func testLaterMessagesWaitForOutcomeOfFailedSync(t *testing.T) {
	f := &faultInjector{kind: isSync, err: syscall.EIO}
	s, err := openQuiet(pebble.Config{Dir: "data", FS: errorfs.Wrap(vfs.NewMem(), f)})
	if err != nil {
		t.Fatal(err)
	}
	hub, received := runHubWithSubscriber(t, s)
	push := func(expire time.Duration, idem string) message.Result {
		p := message.Push{Key: "k", Payload: []byte("p"), Expire: expire}
		if idem != "" {
			p.IdemKey = []byte(idem)
		}
		return hub.Publish(t.Context(), []message.Push{p})[0]
	}
	if r := push(time.Hour, ""); r.Err != nil {
		t.Fatal(r.Err)
	}
	f.from.Store(1)
	f.to.Store(math.MaxInt64)
	if r := push(time.Hour, "once"); !errors.Is(r.Err, message.ErrUnknown) {
		t.Fatalf("a push whose sync fails: %v, want %v", r.Err, message.ErrUnknown)
	}
	for range 20 { // Push unstored messages while the store is in the failed state.
		push(0, "")
	}
	f.heal()
	var again message.Result
	testkit.Eventually(t, "the repeated push succeeds", func() bool {
		again = push(time.Hour, "once")
		return again.Err == nil
	})
	last := push(time.Hour, "")
	if last.Err != nil {
		t.Fatal(last.Err)
	}
	received.mu.Lock()
	defer received.mu.Unlock()
	got := false
	for i, id := range received.ids {
		if i > 0 && id <= received.ids[i-1] {
			t.Errorf("%d was emitted after %d", id, received.ids[i-1])
		}
		got = got || id == again.ID
	}
	if !got {
		t.Errorf("the push that was acknowledged as %d was not emitted; emitted: %d", again.ID, received.ids)
	}
}
