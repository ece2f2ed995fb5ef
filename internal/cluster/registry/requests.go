package registry

import (
	"context"
	"fmt"

	"gopush/internal/base/sleep"
)

// Requests passes requests from any goroutine to the goroutine that talks to a registry's servers.
// It is safe for concurrent use.
type Requests struct {
	health *Health
	wake   chan struct{} // capacity 1, so that one round handles all wake-ups since the last round
}

// NewRequests returns the Requests of a registry with the given health.
func NewRequests(health *Health) *Requests {
	return &Requests{health: health, wake: make(chan struct{}, 1)}
}

// Wake tells the registry's goroutine to read and correct the entries. It does not block.
func (r *Requests) Wake() { sleep.Signal(r.wake) }

// Woken returns the channel on which the registry's goroutine receives the calls of Wake.
func (r *Requests) Woken() <-chan struct{} { return r.wake }

// Register sets the record of c, and waits until the registry's goroutine has written it. If ctx
// ends first, the registration is cancelled.
func (r *Requests) Register(ctx context.Context, c *Registration, record []byte) error {
	done := c.add(record)
	r.Wake()
	err := r.await(ctx, done)
	if err != nil {
		c.remove()
		r.Wake()
	}
	return err
}

// Leave waits until the registry's goroutine has removed the given registrations. If ctx ends
// first, the removal continues in the background.
func (r *Requests) Leave(ctx context.Context, registrations ...*Registration) error {
	var pending []<-chan struct{}
	for _, c := range registrations {
		pending = append(pending, c.remove())
	}
	r.Wake()
	for _, done := range pending {
		if err := r.await(ctx, done); err != nil {
			return fmt.Errorf("leave the registry: %w", err)
		}
	}
	return nil
}

// await waits until the given channel is closed, and then returns nil. If ctx ends first, it
// returns the error of ctx, together with the reason why the registry is unreachable, if it is.
func (r *Requests) await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	if reason := r.health.Err(); reason != nil {
		return fmt.Errorf("%w: %w", ctx.Err(), reason)
	}
	return ctx.Err()
}
