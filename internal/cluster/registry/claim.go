package registry

import (
	"context"
	"fmt"
	"sync"
)

// Claim holds the registry entry that a process wants to have. Any goroutine may set the entry with
// Want, and the registry's goroutine then writes it to the server.
type Claim struct {
	mu    sync.Mutex
	data  []byte        // the record to register; nil for none
	asked bool          // a registration was requested at least once
	done  chan struct{} // closed when the request has been applied; nil before the first request
}

// Want sets the record to register, or removes the registration if data is nil. The returned
// channel is closed when the change is applied. It is never closed if another call of Want replaces
// the request first.
func (c *Claim) Want(data []byte) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	done := make(chan struct{})
	if data == nil && !c.asked { // nothing was ever registered, so there is nothing to remove
		close(done)
		return done
	}
	c.data, c.asked, c.done = data, true, done
	return done
}

// Wanted returns the record to register and the channel to pass to Fulfilled. It returns nil, nil
// if there is nothing to do.
func (c *Claim) Wanted() (data []byte, done chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.asked || c.data == nil && isClosed(c.done) {
		return nil, nil
	}
	return c.data, c.done
}

// Fulfilled notifies the caller of Want that its request has been applied. The channel must be one
// that Wanted returned.
func (c *Claim) Fulfilled(done chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !isClosed(done) {
		close(done)
	}
}

func isClosed(done chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// Await waits until the given channel is closed, and then returns nil. If ctx ends first, it
// returns the error of ctx. If the registry is unreachable at that time, the error also says why.
func (h *Health) Await(ctx context.Context, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	if why := h.Err(); why != nil {
		return fmt.Errorf("%w: %w", ctx.Err(), why)
	}
	return ctx.Err()
}
