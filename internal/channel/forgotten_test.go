package channel_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// evicting is a store that loses keys together with their records, as a full Redis does. It stores
// the message "in doubt", evicts it at once, and reports an unknown outcome.
type evicting struct {
	*memory.Store
	upto atomic.Int64 // messages up to this ID are evicted
}

func (s *evicting) Append(ctx context.Context, entries []store.Entry) []error {
	entries = slices.Clone(entries)
	for i := range entries {
		e := &entries[i]
		switch last := s.hidden(ctx, e.Key); {
		case last > 0 && e.Prev == 0:
			e.Prev = last
		case last > 0 && e.Prev == last:
			e.Prev = 0 // provoke ErrOrder: the evicted ID is no longer the last
		}
	}
	results := s.Store.Append(ctx, entries)
	if string(entries[0].Payload) == "in doubt" {
		s.upto.Store(entries[0].Mid)
		return all(entries, store.ErrUnknown)
	}
	return results
}

// hidden returns the real last ID of key if the key was evicted, and otherwise 0.
func (s *evicting) hidden(ctx context.Context, key string) int64 {
	info, _ := s.Store.Info(ctx, key)
	if info.Last > s.upto.Load() {
		return 0
	}
	return info.Last
}

func (s *evicting) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	found, err := s.Store.Range(ctx, key, max(from, s.upto.Load()+1), to, reverse, limit, maxBytes)
	for i := range found {
		if found[i].Prev <= s.upto.Load() {
			found[i].Prev = 0
		}
	}
	return found, err
}

func (s *evicting) Info(ctx context.Context, key string) (store.Info, error) {
	info, err := s.Store.Info(ctx, key)
	return s.left(info), err
}

func (s *evicting) Own(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	info, err := s.Store.Own(ctx, key, owner)
	return s.left(info), err
}

// left returns what remains of info after the eviction.
func (s *evicting) left(info store.Info) store.Info {
	if info.Last <= s.upto.Load() {
		info = store.Info{Since: info.Since}
	}
	info.Since = max(info.Since, s.upto.Load())
	return info
}

// The owner of a key crashes, and the store evicts its last message before the next owner has read
// it. A subscriber at the next owner or at a relay must be disconnected, so that it learns of the
// gap.
func TestSubscribersAreToldOfWhatTheStoreForgotBeforeTheNextOwnerReadIt(t *testing.T) {
	t.Parallel()
	for _, at := range []string{"owner", "relay"} {
		t.Run(at, func(t *testing.T) {
			t.Parallel()
			backend := &evicting{Store: memory.New(memory.Config{})}
			third := members(t, &shared{Store: backend}, "c")[0]
			a, b, c := cutOff(t, &shared{Store: backend})
			backend.upto.Store(a.push(t, "k", "gone", time.Minute).Mid)
			next := b
			if at == "relay" {
				next = third
				b.follow(t, next, "k")
			}
			b.owner.Store(&next.name)
			b.Reown()
			if r := next.push(t, "k", "2", time.Minute); r.Err != nil {
				t.Fatal(r.Err)
			}
			if got := textOf(b.sees(t, c, 2)); got != "12" {
				t.Errorf("the subscriber was posted %q, want 12", got)
			}
			b.sink.wantClosedAfter(t, 1)
		})
	}
}

// A message with an unknown outcome was stored, but is evicted before the hub reads it.
func TestSubscribersAreToldOfWhatWasInDoubtAndIsForgotten(t *testing.T) {
	t.Parallel()
	h, sinks := open(t, &evicting{Store: memory.New(memory.Config{})}, 1, nil)
	c, _, _ := subscribe(t, h, sinks[0], "k", 1)
	if r := publish(t, h, push("k", "1", time.Minute))[0]; r.Err != nil {
		t.Fatal(r.Err)
	}
	if r := publish(t, h, push("k", "in doubt", time.Minute))[0]; !errors.Is(r.Err, store.ErrUnknown) {
		t.Fatalf("the push of which nothing is known: %+v", r)
	}
	if r := publish(t, h, push("k", "2", time.Minute))[0]; r.Err != nil {
		t.Fatal(r.Err)
	}
	if got := textOf(sinks[0].of(c)); got != "12" {
		t.Errorf("the subscriber was posted %q, want 12", got)
	}
	sinks[0].wantClosedAfter(t, 1)
}

// wantOpen checks that no subscriber was disconnected.
func (s *sink) wantOpen(t *testing.T) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.after) > 0 {
		t.Errorf("subscribers were closed after %d messages, want never", s.after)
	}
}

// fedMember returns two nodes that share one store. Node a owns the key "k", and node b relays it
// to a subscriber.
func fedMember(t *testing.T) (backend *evicting, a, b *member, c *channel.Channel) {
	t.Helper()
	backend = &evicting{Store: memory.New(memory.Config{})}
	all := members(t, &shared{Store: backend}, "a", "b")
	a, b = all[0], all[1]
	b.follow(t, a, "k")
	b.placed(t, "k")
	return backend, a, b, b.subscribe(t, "k")
}

// While one node keeps ordering a key, an eviction does not disconnect its subscribers or those of
// its relays, because they have missed nothing.
func TestSubscribersStayThoughTheStoreForgetsWhatTheyHave(t *testing.T) {
	t.Parallel()
	backend, a, b, c := fedMember(t)
	a.subscribe(t, "k")
	for i := range 5 {
		r := a.push(t, "k", "1", time.Minute)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		b.sees(t, c, i+1)
		backend.upto.Store(r.Mid + 1) // the eviction happens just after the push
	}
	a.sink.wantOpen(t)
	b.sink.wantOpen(t)
}

// A key that never had a stored message looks like an evicted one, but its subscribers stay.
func TestSubscribersOfAKeyWithoutMessagesStay(t *testing.T) {
	t.Parallel()
	backend, a, b, c := fedMember(t)
	a.push(t, "k", "live", 0)
	b.sees(t, c, 1)
	backend.upto.Store(a.push(t, "another key", "1", time.Minute).Mid)
	b.owner.Store(&b.name)
	b.Reown()
	if r := b.push(t, "k", "1", time.Minute); r.Err != nil {
		t.Fatal(r.Err)
	}
	b.sees(t, c, 2)
	b.sink.wantOpen(t)
}

// A store drops the record of a key a month after its last message. That does not count as a loss.
func TestSubscribersStayWhenAKeyIsOldEnoughToBeForgotten(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		days   int
		closed bool
	}{{20, true}, {31, false}} {
		t.Run(fmt.Sprint(test.days, " days"), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				backend := &evicting{Store: memory.New(memory.Config{})}
				h, sinks := open(t, backend, 1, nil)
				subscribe(t, h, sinks[0], "k", 1)
				if r := publish(t, h, push("k", "1", time.Minute))[0]; r.Err != nil {
					t.Fatal(r.Err)
				}
				time.Sleep(time.Duration(test.days) * 24 * time.Hour)
				backend.upto.Store(message.MidAt(time.Now()))
				h.Look("k")
				synctest.Wait()
				if closed := len(sinks[0].after) > 0; closed != test.closed {
					t.Errorf("the subscriber was closed: %v, want %v", closed, test.closed)
				}
			})
		})
	}
}
