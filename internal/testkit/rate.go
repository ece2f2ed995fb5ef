package testkit

import (
	"slices"
	"time"
)

// BusiestSecond returns the largest number of the given timestamps that fall within any one second.
func BusiestSecond(times []time.Time) (most int) {
	slices.SortFunc(times, time.Time.Compare)
	for first, last := 0, 0; last < len(times); last++ {
		for times[last].Sub(times[first]) >= time.Second {
			first++
		}
		most = max(most, last-first+1)
	}
	return most
}

// MeasureStalls starts measuring the scheduling delay of the test process. The delay matters
// because a stalled process observes events closer together than they happened. The returned
// function stops the measurement and returns the longest delay.
func MeasureStalls() (worst func() time.Duration) {
	done, longest := make(chan struct{}), make(chan time.Duration)
	go func() {
		const every = 5 * time.Millisecond
		tick := time.NewTicker(every)
		defer tick.Stop()
		most, last := time.Duration(0), time.Now()
		for {
			select {
			case <-tick.C:
				now := time.Now()
				most = max(most, now.Sub(last)-every)
				last = now
			case <-done:
				longest <- most
				return
			}
		}
	}()
	return func() time.Duration { close(done); return <-longest }
}

// AllowedPerSecond returns how many events the test may observe in one second, given the configured
// rate and the longest scheduling delay of the test process. The first 50 ms of the delay do not
// count, because the node itself leaves a margin of 10% for such delays.
func AllowedPerSecond(rate int, late time.Duration) int {
	return rate + int(float64(rate)*max(late-50*time.Millisecond, 0).Seconds()+0.999)
}
