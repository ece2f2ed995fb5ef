package channel_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store/memory"
)

// parallelSink is a channel.ParallelSink that counts its wake-ups.
type parallelSink struct {
	*sink
	wakes *int
}

func (s parallelSink) Wake() { *s.wakes++ }

func TestAppenderLeavesDeliveryToSeveralSinks(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		parallel, plain int
		instant         bool
		wakes, flushes  int
	}{
		"two loops":           {parallel: 2, flushes: 2},
		"many loops":          {parallel: 5, wakes: 5},
		"loops and the links": {parallel: 3, plain: 1, wakes: 3, flushes: 1},
		"an instant store":    {parallel: 5, instant: true, flushes: 5},
	} {
		h, err := channel.Open(t.Context(), channel.Config{Store: memory.New(memory.Config{}), Node: "n", StoreTimeout: longStoreTimeout, Instant: tt.instant})
		if err != nil {
			t.Fatal(err)
		}
		var wakes, flushes int
		for i := range tt.parallel + tt.plain {
			s := &sink{isDiscarding: true, onFlush: func() { flushes++ }}
			if i < tt.parallel {
				s.id = h.Attach(parallelSink{s, &wakes})
			} else {
				s.id = h.Attach(s)
			}
			subscribe(t, h, s, "k", 1)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { h.Run(ctx) })
		result := publish(t, h, push("k", "1", time.Hour))[0]
		cancel()
		running.Wait()
		if result.Err != nil || wakes != tt.wakes || flushes != tt.flushes {
			t.Errorf("%s: %d wake-ups and %d flushes, %v; want %d and %d", name, wakes, flushes, result.Err, tt.wakes, tt.flushes)
		}
	}
}
