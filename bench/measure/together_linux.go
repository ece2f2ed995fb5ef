package measure

import (
	"context"
	"sync"
)

// runTogether calls work for each index from 0 to n-1 concurrently. The first error ends the
// context of the other calls, and is returned when all have ended.
func runTogether(ctx context.Context, n int, work func(ctx context.Context, i int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	for i := range n {
		running.Go(func() {
			// A context for each call keeps the calls from contending for a lock.
			own, done := context.WithCancel(ctx)
			defer done()
			if err := work(own, i); err != nil {
				cancel(err)
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}
