package parallel_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"gopush/internal/base/parallel"
)

func TestEachRunsUpToTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int64
		gate, done := make(chan struct{}), make(chan error)
		go func() {
			done <- parallel.Each(10, 4, func(int) error {
				started.Add(1)
				<-gate
				return nil
			})
		}()
		synctest.Wait()
		if started.Load() != 4 {
			t.Errorf("%d calls are in progress, want 4", started.Load())
		}
		close(gate)
		if err := <-done; err != nil || started.Load() != 10 {
			t.Errorf("Each = %v after %d calls, want nil after 10", err, started.Load())
		}
	})
}

func TestEachStopsAfterAnError(t *testing.T) {
	calls, failure := 0, errors.New("failure")
	err := parallel.Each(10, 1, func(int) error {
		calls++
		return failure
	})
	if err != failure || calls != 1 {
		t.Errorf("Each = %v after %d calls, want the failure after 1", err, calls)
	}
}

func TestRaiseKeepsTheHighestValue(t *testing.T) {
	t.Parallel()
	var v atomic.Int64
	parallel.Each(1000, 8, func(i int) error {
		parallel.Raise(&v, int64(min(i, 1000-i)))
		return nil
	})
	if got := v.Load(); got != 500 {
		t.Errorf("the value is %d after raising it to at most 500", got)
	}
}
