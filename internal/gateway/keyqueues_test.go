package gateway

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/message"
)

// A crowd makes reads of the key "crowded", each of which takes 100 ms of simulated time.
type crowd struct {
	sync.WaitGroup
	served, refused atomic.Int64
}

func startCrowd(ctx context.Context, g *Gateway, size int) *crowd {
	c := new(crowd)
	for range size {
		c.Go(func() {
			_, release, err := g.ReserveRead(ctx, fair.Address{}, "crowded", testPageBytes)
			if err != nil {
				c.refused.Add(1)
				return
			}
			c.served.Add(1)
			time.Sleep(100 * time.Millisecond)
			release()
		})
	}
	synctest.Wait()
	return c
}

// finish waits for the crowd, and checks that nothing stays reserved.
func (c *crowd) finish(t *testing.T, g *Gateway) {
	t.Helper()
	c.Wait()
	if keys, waiting := len(g.keyQueues.byKey), g.keyQueues.Waiting.Load(); keys != 0 || waiting != 0 || g.replies.reserved != 0 {
		t.Errorf("%d keys, %d requests and %d bytes remain", keys, waiting, g.replies.reserved)
	}
}

// timeRead returns how long a read has waited for its turn or its refusal.
func timeRead(t *testing.T, g *Gateway, from fair.Address, key string) (time.Duration, error) {
	began := time.Now()
	_, release, err := g.ReserveRead(t.Context(), from, key, testPageBytes)
	if err == nil {
		release()
	}
	return time.Since(began), err
}

func TestCrowdedKeyDelaysNoOtherKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := gatewayForPages()
		c := startCrowd(t.Context(), g, 100)
		if waited, err := timeRead(t, g, fair.Address{}, "other"); waited > 0 || err != nil {
			t.Errorf("a read of another key has waited for %v, with the error %v", waited, err)
		}
		c.finish(t, g)
		if served := c.served.Load(); served != 100 {
			t.Errorf("%d reads were served, want all 100", served)
		}
	})
}

func TestAbandonedReadsDoNotRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := gatewayForPages()
		ctx, leave := context.WithCancel(t.Context())
		c := startCrowd(ctx, g, 100)
		leave()
		c.finish(t, g)
		if served := c.served.Load(); served != 1 {
			t.Errorf("%d reads have run, want only the one that had begun", served)
		}
	})
}

func TestReadThatWouldBeLateIsRefusedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := gatewayForPages()
		c := startCrowd(t.Context(), g, 500)
		time.Sleep(2 * paceWindow)
		if waited, err := timeRead(t, g, fair.Address{}, "crowded"); waited > 0 || !errors.Is(err, message.ErrUnavailable) {
			t.Errorf("a read behind 48 seconds of work got %v after %v, want a refusal at once", err, waited)
		}
		if waited, err := timeRead(t, g, fair.Address{1}, "crowded"); waited > 200*time.Millisecond || err != nil {
			t.Errorf("another address got %v after %v, want the next turn", err, waited)
		}
		c.finish(t, g)
		if served, refused := c.served.Load(), c.refused.Load(); served != 200 || refused != 300 {
			t.Errorf("%d reads were served and %d refused, want 200 and 300", served, refused)
		}
		if waited, err := timeRead(t, g, fair.Address{}, "crowded"); waited > 0 || err != nil {
			t.Errorf("after the overload, a read got %v after %v", err, waited)
		}
	})
}
