package streams_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/feature/streams"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// fixture is one node. Its clock runs, and a test can also advance it.
type fixture struct {
	*streams.Service
	t      testing.TB
	ctx    context.Context
	hub    *channel.Hub
	store  *lossyStore
	ahead  *atomic.Int64
	limits streams.Limits
}

// lossyStore can be full, or lose the answer to an append. It has no epochs, so only
// compare-and-append keeps two owners apart.
type lossyStore struct {
	store.Backend
	losesAnswer, isFull atomic.Bool
}

// replace exchanges the data of the store. No request may be in progress.
func (s *lossyStore) replace(data store.Backend) {
	synctest.Wait()
	s.Backend = data
}

func (s *lossyStore) Healthy() error {
	if s.isFull.Load() {
		return store.ErrUnavailable
	}
	return nil
}

func (s *lossyStore) PutItems(ctx context.Context, items []store.Item) error {
	if store.MayUseReserve(ctx) {
		return s.Backend.PutItems(ctx, items)
	}
	if err := s.Healthy(); err != nil {
		return err
	}
	return s.Backend.PutItems(ctx, items)
}

func (s *lossyStore) Append(ctx context.Context, entries []store.Entry) []error {
	if err := s.Healthy(); err != nil {
		return slices.Repeat([]error{err}, len(entries))
	}
	results := s.Backend.Append(ctx, entries)
	if s.losesAnswer.Swap(false) {
		results[0] = store.ErrUnknown
	}
	return results
}

func newFixture(t testing.TB) *fixture {
	f := &fixture{t: t, ctx: t.Context(), ahead: new(atomic.Int64)}
	f.store = &lossyStore{Backend: f.newMemory()}
	return f.start()
}

func (f *fixture) newMemory() store.Backend {
	s := memory.New(memory.Config{MaxStoredPerKey: 10, Now: f.now})
	f.t.Cleanup(func() { s.Close() })
	return s
}

// runInBubble runs a subtest with a new fixture, in simulated time.
func runInBubble(t *testing.T, name string, test func(*fixture)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(newFixture(t)) }) })
}

// otherNode returns a node with the same store, which takes itself for the owner of all keys, too.
func (f *fixture) otherNode() *fixture {
	return (&fixture{t: f.t, ctx: f.ctx, ahead: f.ahead, store: f.store, limits: f.limits}).start()
}

func (f *fixture) start() *fixture {
	var err error
	f.hub, err = channel.Open(f.ctx, channel.Config{Store: f.store, Now: f.now, Owns: func(string) bool { return true }})
	if err != nil {
		f.t.Fatal(err)
	}
	f.Service = f.newService(f.store)
	f.hub.SetFeatures(channel.Features{Streams: f.Service})
	var running sync.WaitGroup
	running.Go(func() { f.hub.Run(f.ctx) })
	f.t.Cleanup(running.Wait)
	return f
}

// newService returns a service that reads from backend, and writes through the fixture's hub.
func (f *fixture) newService(backend store.Backend) *streams.Service {
	return streams.New(streams.Config{
		Store: backend, Publish: f.hub.Publish, Now: f.now,
		Limits: func(string) streams.Limits { return f.limits },
	})
}

func (f *fixture) now() time.Time          { return time.Now().Add(time.Duration(f.ahead.Load())) }
func (f *fixture) advance(d time.Duration) { f.ahead.Add(int64(d)) }

const plain = "text/plain"

func text(payload string) streams.Append {
	return streams.Append{ContentType: plain, Payload: []byte(payload)}
}

func numbered(payload, producer string, epoch, seq int64) streams.Append {
	a := text(payload)
	a.Producer = streams.Producer{ID: producer, Epoch: epoch, Seq: seq}
	return a
}

func plainStream() streams.Create {
	return streams.Create{ContentType: plain}
}

func forkOf(source string, offset, subOffset int64) streams.Create {
	return streams.Create{Fork: &streams.Fork{Source: source, Offset: offset, SubOffset: subOffset}}
}

func (f *fixture) wantError(label string, got, want error) {
	f.t.Helper()
	if !errors.Is(got, want) {
		f.t.Fatalf("%s: got the error %v, want %v", label, got, want)
	}
}

func (f *fixture) create(key string, c streams.Create, want error) streams.Result {
	f.t.Helper()
	r, err := f.Create(f.ctx, key, c)
	f.wantError("create "+key, err, want)
	return r
}

func (f *fixture) append(key string, a streams.Append, want error) streams.Result {
	f.t.Helper()
	r, err := f.Append(f.ctx, key, a)
	f.wantError("append to "+key, err, want)
	return r
}

func (f *fixture) state(key string, want error) streams.State {
	f.t.Helper()
	st, err := f.State(f.ctx, key)
	f.wantError("state of "+key, err, want)
	return st
}

func (f *fixture) check(key string) (streams.State, time.Time, error) {
	return f.Check(f.ctx, key, time.Time{}, func(*streams.State) error { return nil })
}

func (f *fixture) push(key string, expire time.Duration, want error) {
	f.t.Helper()
	r := f.hub.Publish(f.ctx, []message.Push{{Key: key, Payload: []byte("ordinary"), Expire: expire}})
	f.wantError("push to "+key, r[0].Err, want)
}

// content reads a stream from its start, in small pages.
func (f *fixture) content(key string) string {
	f.t.Helper()
	var all []byte
	for offset := int64(0); ; {
		page, err := f.Read(f.ctx, key, offset, 300)
		f.wantError("read "+key, err, nil)
		for _, c := range page.Chunks {
			all = append(all, c.Payload...)
		}
		offset = page.Next
		if offset == page.Tail {
			return string(all)
		}
	}
}

func (f *fixture) wantContent(key, want string) {
	f.t.Helper()
	if got := f.content(key); got != want {
		f.t.Fatalf("%s contains %q, want %q", key, got, want)
	}
}

func (f *fixture) wantNoKeys() {
	f.t.Helper()
	if keys, _, err := f.store.Keys(f.ctx, "", "", 100); err != nil || len(keys) > 0 {
		f.t.Fatalf("the store still has the keys %q (%v)", keys, err)
	}
}
