package pebble_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gopush/internal/message"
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
