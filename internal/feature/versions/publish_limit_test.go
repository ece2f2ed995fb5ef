package versions

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// stalledStore counts the reads of versions, and answers none.
type stalledStore struct {
	Store
	reads atomic.Int64
}

func (s *stalledStore) CurrentVersion(ctx context.Context, _ string, _ store.VersionQuery) (*message.Message, error) {
	s.reads.Add(1)
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestConcurrentEditsReadALimitedNumberOfMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stalled := new(stalledStore)
		s := New(Config{Store: stalled, Timeout: time.Second})
		for range 3 * maxEditReads {
			go s.Publish(t.Context(), nil, []message.Push{{Key: "k", Meta: &message.Meta{First: 1}}})
		}
		for round := range int64(3) {
			synctest.Wait()
			if got, want := stalled.reads.Load(), (round+1)*maxEditReads; got != want {
				t.Errorf("after %d timeouts, %d reads have begun, want %d", round, got, want)
			}
			time.Sleep(time.Second)
		}
	})
}
