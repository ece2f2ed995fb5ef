package pace_test

import (
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/base/pace"
)

func TestBackoffDoublesUpToTheLimit(t *testing.T) {
	t.Parallel()
	for retries, want := range map[int]time.Duration{-1: 3, 0: 3, 1: 6, 3: 24, 4: 47, 63: 47, 64: 47, math.MaxInt: 47} {
		if got := pace.Backoff(3, 47, retries); got != want {
			t.Errorf("Backoff(3, 47, %d) = %d, want %d", retries, got, want)
		}
	}
}

func TestJitterCoversItsRange(t *testing.T) {
	t.Parallel()
	seen := map[time.Duration]bool{}
	for range 1000 {
		seen[pace.Jitter(4)] = true
	}
	if len(seen) != 4 || !seen[2] || !seen[5] {
		t.Errorf("Jitter(4) returned %v, want 2 to 5", seen)
	}
}

func TestThrottleAllowsOneActionPerInterval(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var throttle pace.Throttle
		for second, want := range []int32{1, 0, 0, 1, 0} {
			var allowed atomic.Int32
			var callers sync.WaitGroup
			for range 8 {
				callers.Go(func() {
					if throttle.Allow(3 * time.Second) {
						allowed.Add(1)
					}
				})
			}
			callers.Wait()
			if allowed.Load() != want {
				t.Errorf("second %d: %d actions were allowed, want %d", second, allowed.Load(), want)
			}
			<-time.After(time.Second)
		}
	})
}

func TestEachCauseIsAllowedOnceAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var causes pace.Causes
		for range 2 {
			got := [...]bool{causes.Allow("size 1"), causes.Allow("size 2"), causes.Allow(`name "a"`), causes.Allow(`name "b"`)}
			if want := [...]bool{true, false, true, false}; got != want {
				t.Errorf("two causes with two values each: got %v, want %v", got, want)
			}
			for cause := "x"; len(cause) < 100; cause += "x" {
				causes.Allow(cause)
			}
			if causes.Allow("another") {
				t.Error("a cause is allowed after 100 others")
			}
			time.Sleep(time.Minute)
		}
	})
}
