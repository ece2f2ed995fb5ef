package pebble_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
)

// A consumer that reconnects must get the messages that its earlier read is about to take.
func TestReadPendingWaitsForDeliveryInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isHanging atomic.Bool
		healed := make(chan struct{})
		disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if isSync(op) && isHanging.Load() {
				<-healed
			}
			return nil
		}))
		s, ctx := mustOpen(t, pebble.Config{Dir: "data", FS: disk}), t.Context()
		mustAppendChain(t, s, time.Now(), "k", 1, time.Hour)
		if err := s.CreateGroup(ctx, "k", "g", 0, false); err != nil {
			t.Fatal(err)
		}

		// Each call waits for the disk before the next one starts.
		isHanging.Store(true)
		var calls sync.WaitGroup
		calls.Go(func() {
			if err := appendFirstMessage(ctx, s, "other"); err != nil {
				t.Errorf("Append: %v", err)
			}
		})
		synctest.Wait()
		calls.Go(func() {
			if _, err := s.ReadGroup(ctx, message.GroupRead{Key: "k", Group: "g", Consumer: "c"}); err != nil {
				t.Errorf("ReadGroup: %v", err)
			}
		})
		synctest.Wait()
		calls.Go(func() {
			if got, err := s.ReadPending(ctx, "k", "g", "c", 0, 0, 0); len(got) != 1 || err != nil {
				t.Errorf("ReadPending = %v, %v, want the message", got, err)
			}
		})
		synctest.Wait()
		close(healed)
		calls.Wait()
	})
}

// A read looks for its messages before its turn in a commit comes. The result must still show the
// effect of the calls before it.
func TestReadsFollowEarlierChangesOfTheGroup(t *testing.T) {
	t.Parallel()
	type call func(context.Context, *watchedStore) (ids []int64, err error)
	readNew := func(ctx context.Context, s *watchedStore) (ids []int64, err error) {
		found, err := s.ReadGroup(ctx, message.GroupRead{Key: "k", Group: "g", Consumer: "c", Count: 1})
		for _, m := range found {
			ids = append(ids, m.ID)
		}
		return ids, err
	}
	readPending := func(ctx context.Context, s *watchedStore) (ids []int64, err error) {
		found, err := s.ReadPending(ctx, "k", "g", "c", 0, 0, 0)
		for _, d := range found {
			ids = append(ids, d.ID)
		}
		return ids, err
	}
	rewind := func(ctx context.Context, s *watchedStore) ([]int64, error) { return nil, s.SetGroup(ctx, "k", "g", 0) }
	ack := func(ctx context.Context, s *watchedStore) ([]int64, error) {
		_, err := s.Ack(ctx, "k", "g", 1)
		return nil, err
	}
	claim := func(ctx context.Context, s *watchedStore) ([]int64, error) {
		_, err := s.ClaimPending(ctx, message.PendingClaim{Key: "k", Group: "g", Consumer: "other", Count: -1}, []int64{1})
		return nil, err
	}

	for name, tt := range map[string]struct {
		change, read call
		want         []int64
	}{
		"another read":       {readNew, readNew, []int64{4}},
		"a rewind":           {rewind, readNew, []int64{1}},
		"an acknowledgement": {ack, readPending, []int64{2}},
		"a claim":            {claim, readPending, []int64{2}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, ctx := openWatched(t), t.Context()
			s.fill("k", 4, 2)
			var got []int64
			s.queue(
				func() error { return appendFirstMessage(ctx, s, "other") },
				func() error { _, err := tt.change(ctx, s); return err },
				func() (err error) { got, err = tt.read(ctx, s); return err },
			)
			if !slices.Equal(got, tt.want) {
				t.Errorf("after %s, the read returns %v, want %v", name, got, tt.want)
			}
		})
	}
}

// Consumers that return after a long time read messages that are in no cache. Pushes must not wait
// for these reads, which they would if the rules of groups ran within a commit.
func TestColdReadOfAGroupDoesNotDelayPushes(t *testing.T) {
	t.Parallel()
	const messages, diskLatency = 200, time.Millisecond
	claim := message.PendingClaim{Key: "k", Group: "pending", Consumer: "c", Count: -1}
	for name, read := range map[string]func(context.Context, *pebble.Store) (int, error){
		"ReadGroup": func(ctx context.Context, s *pebble.Store) (int, error) {
			found, err := s.ReadGroup(ctx, message.GroupRead{Key: "k", Group: "new", Consumer: "c"})
			return len(found), err
		},
		"ReadPending": func(ctx context.Context, s *pebble.Store) (int, error) {
			found, err := s.ReadPending(ctx, "k", "pending", "c", 0, 0, 0)
			return len(found), err
		},
		"AutoClaim": func(ctx context.Context, s *pebble.Store) (int, error) {
			found, _, _, err := s.AutoClaim(ctx, claim, 0, messages)
			return len(found), err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var isSlow atomic.Bool
				cfg := pebble.Config{Dir: "data", FS: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
					if isRead(op) && isSlow.Load() {
						time.Sleep(diskLatency)
					}
					return nil
				}))}
				storeColdGroups(t, cfg, messages)
				s, pusher := mustOpen(t, cfg), newRoundAppender("other", 1)
				pusher.append(t, s)

				isSlow.Store(true)
				var longest time.Duration
				var reading sync.WaitGroup
				var isDone atomic.Bool
				reading.Go(func() {
					defer isDone.Store(true)
					if n, err := read(t.Context(), s); n != messages || err != nil {
						t.Errorf("the consumer got %d messages, %v, want %d", n, err, messages)
					}
				})
				for !isDone.Load() {
					began := time.Now()
					pusher.append(t, s)
					longest = max(longest, time.Since(began))
					time.Sleep(diskLatency)
				}
				reading.Wait()
				if longest > 0 || len(pusher.ids) < 10 {
					t.Errorf("the longest of %d pushes has waited %v, want many pushes that do not wait", len(pusher.ids), longest)
				}
			})
		})
	}
}

// storeColdGroups creates a closed store whose key "k" has the given number of messages. The group
// "new" has read none of them, and all are pending in the group "pending".
func storeColdGroups(t *testing.T, cfg pebble.Config, messages int) {
	t.Helper()
	s, err := openQuiet(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, entries := t.Context(), make([]store.Entry, messages)
	for i := range entries {
		prev := int64(i) * message.IDStep
		entries[i].Message = message.Message{Key: "k", ID: prev + message.IDStep, Prev: prev, Expires: message.Never, Payload: payload}
	}
	err = errors.Join(errors.Join(s.Append(ctx, entries)...), s.CreateGroup(ctx, "k", "new", 0, false), s.CreateGroup(ctx, "k", "pending", 0, false))
	_, readErr := s.ReadGroup(ctx, message.GroupRead{Key: "k", Group: "pending", Consumer: "c"})
	if err := errors.Join(err, readErr, s.Close()); err != nil {
		t.Fatal(err)
	}
}
