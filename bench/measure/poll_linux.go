package measure

import (
	"context"
	"time"

	"gopush/internal/base/sleep"
)

// sampleDuring calls sample at the given interval until work has returned.
func sampleDuring(interval time.Duration, sample, work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-ticker.C:
			if err := sample(); err != nil {
				<-done
				return err
			}
		}
	}
}

// awaitZero calls count at the given interval until its result is 0 or less. It gives up if the
// result has not fallen for the time "patience". It returns the last result.
func awaitZero(ctx context.Context, interval, patience time.Duration, count func() (int, error)) (int, error) {
	var lowest int
	var fell time.Time
	for {
		left, err := count()
		if fell.IsZero() || left < lowest {
			lowest, fell = left, time.Now()
		}
		if err != nil || left <= 0 || time.Since(fell) > patience {
			return left, err
		}
		if err := sleep.For(ctx, interval); err != nil {
			return left, err
		}
	}
}
