package channel_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// If the unstored message got the higher ID, its subscriber would resume after the late message,
// and would never get it.
func TestFirstSubscriberDoesNotStartAfterAHangingAppend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &stalledDisk{Store: memory.New(memory.Config{}), resumed: make(chan struct{})}
		h, sinks := openHub(t, s, 1, func(c *channel.Config) { c.StoreTimeout = time.Second })
		publish(t, h, push("k", "cached", time.Hour))
		time.Sleep(time.Second)

		s.isStalled.Store(true)
		if r := publish(t, h, push("k", "late", time.Hour))[0]; !errors.Is(r.Err, store.ErrUnknown) {
			t.Fatalf("the push returned %v, want ErrUnknown", r.Err)
		}
		synctest.Wait()
		subscribe(t, h, sinks[0], "k", 1)
		unstored := publish(t, h, push("k", "unstored", 0))[0]

		close(s.resumed)
		time.Sleep(5 * time.Second)
		late, err := s.Info(t.Context(), "k")
		if err != nil || unstored.Err != nil || unstored.ID >= late.Last {
			t.Errorf("the unstored message has the ID %d (%v), want one below %d (%v)", unstored.ID, unstored.Err, late.Last, err)
		}
	})
}
