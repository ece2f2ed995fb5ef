package measure

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// clock reads the time since boot (CLOCK_MONOTONIC), so that send and receive times of different
// processes can be compared.
type clock struct {
	base time.Time
	at   time.Duration // time since boot at the moment base
}

func newClock() (clock, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		return clock{}, fmt.Errorf("clock_gettime: %w", err)
	}
	return clock{base: time.Now(), at: time.Duration(t.Nano())}, nil
}

func (c clock) now() time.Duration { return c.at + time.Since(c.base) }

// timeOf converts a recent time of the wall clock. For the zero time, it returns the current time.
func (c clock) timeOf(wall time.Time) time.Duration {
	if wall.IsZero() {
		return c.now()
	}
	now := time.Now()
	return c.at + now.Sub(c.base) - max(now.Sub(wall), 0)
}

// sleepUntil returns at t or when ctx ends. It blocks its thread, because the timers of the Go
// runtime fire a millisecond late.
func (c clock) sleepUntil(ctx context.Context, t time.Duration) {
	const maxSleep = 50 * time.Millisecond // interval at which ctx is checked
	for ctx.Err() == nil {
		left := t - c.now()
		if left <= 0 {
			return
		}
		wait := unix.NsecToTimespec(int64(min(left, maxSleep)))
		unix.Nanosleep(&wait, nil) // After an interruption, the loop sleeps for the rest.
	}
}
