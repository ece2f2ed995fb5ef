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

// Aligned shortens a pause of whole seconds by at most a quarter of a second, so that it ends
// nearer to a full second of the clock. Other pauses are unchanged. Periodic loops that use it soon
// run at the same moment, and an idle process then wakes only once for all of them.
func Aligned(d time.Duration) time.Duration {
	if d <= 0 || d%time.Second != 0 {
		return d
	}
	return d - min(time.Duration(time.Now().Nanosecond()), time.Second/4)
}

// Ticks yields the time once per interval until ctx ends, beginning after the first interval. Like
// a time.Ticker, it drops ticks if the body of the loop is slow. The intervals are Aligned.
func Ticks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return ticks(ctx, interval, false)
}

// NowAndTicks is like Ticks, but it first yields at once, even if ctx has ended.
func NowAndTicks(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return ticks(ctx, interval, true)
}

func ticks(ctx context.Context, interval time.Duration, beginsNow bool) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(Aligned(interval))
		defer ticker.Stop()
		for goesOn := !beginsNow || yield(time.Now()); goesOn; {
			select {
			case <-ctx.Done():
				return
			case now := <-ticker.C:
				if interval%time.Second == 0 {
					ticker.Reset(Aligned(interval))
				}
				goesOn = ctx.Err() == nil && yield(now)
			}
		}
	}
}
