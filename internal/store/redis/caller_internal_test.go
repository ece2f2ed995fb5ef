package redis

import (
	"context"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/store"
)

func TestCallWaitsForASilentRedisOnlyUntilThePauseEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const pause = 10 * pauseInterval
		c, start := newSituation().redis, time.Now()
		c.setHealth(os.ErrDeadlineExceeded)
		c.pauseEnd.Store(new(start.Add(pause)))
		ctx, cancel := context.WithTimeout(t.Context(), 2*pause)
		defer cancel()

		err := c.checkReady(ctx)
		if waited := time.Since(start); !errors.Is(err, store.ErrUnavailable) || waited != pause {
			t.Errorf("checkReady() = %v after %v, want %v after %v", err, waited, store.ErrUnavailable, pause)
		}
	})
}
