package provider

import (
	"context"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// A rate spaces requests evenly. It allows no bursts, because the services count short periods.
type rate struct {
	interval time.Duration

	mu   sync.Mutex
	next time.Time
}

// wait returns when the caller may send a request, or with an error when ctx ends.
func (r *rate) wait(ctx context.Context) error {
	r.mu.Lock()
	now := time.Now()
	delay := max(r.next.Sub(now), 0)
	r.next = now.Add(delay + r.interval)
	r.mu.Unlock()
	sleep.For(ctx, delay)
	return ctx.Err()
}
