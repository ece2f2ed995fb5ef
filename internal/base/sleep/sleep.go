// Package sleep provides pauses and periodic loops that end early when a context ends. It also
// detects that the whole process was paused.
package sleep

import (
	"context"
	"iter"
	"time"
)

// For waits until d has passed or ctx ends. It returns the cause if ctx has ended, and nil
// otherwise.
func For(ctx context.Context, d time.Duration) error {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// Ticks yields the time once per interval until ctx ends, beginning after the first interval. Like
// a time.Ticker, it drops ticks if the body of the loop is slow.
func Ticks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return ticks(ctx, interval, false)
}

// NowAndTicks is like Ticks, but it first yields at once, even if ctx has ended.
func NowAndTicks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return ticks(ctx, interval, true)
}

func ticks(ctx context.Context, interval time.Duration, beginsNow bool) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for goesOn := !beginsNow || yield(time.Now()); goesOn; {
			select {
			case <-ctx.Done():
				return
			case now := <-ticker.C:
				goesOn = ctx.Err() == nil && yield(now)
			}
		}
	}
}
