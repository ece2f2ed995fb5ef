package registry

import "sync"

// Registration holds the registry entry that a process wants to have. Any goroutine may change the
// entry through Requests, and the registry's goroutine then writes it to the server.
type Registration struct {
	mu        sync.Mutex
	data      []byte        // the record to register; nil for none
	requested bool          // a registration was requested at least once
	done      chan struct{} // closed when the request has been applied; nil before the first request
}

// set sets the record to register, or removes the registration if data is nil. The returned
// channel is closed when the change is applied. It is never closed if another call of set replaces
// the request first.
func (c *Registration) set(data []byte) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	done := make(chan struct{})
	if data == nil && !c.requested { // nothing was ever registered, so there is nothing to remove
		close(done)
		return done
	}
	c.data, c.requested, c.done = data, true, done
	return done
}

// Pending returns the record to register and the channel to pass to MarkApplied:
//
//	record, channel | the entry must exist; this lasts after MarkApplied, because it may get lost
//	nil, channel    | the entry must be removed
//	nil, nil        | nothing was requested, or the removal has been applied
func (c *Registration) Pending() (data []byte, done chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.requested {
		return nil, nil
	}
	if isRemoved := c.data == nil && isClosed(c.done); isRemoved {
		return nil, nil
	}
	return c.data, c.done
}

// MarkApplied notifies the waiting caller that its request has been applied. The channel must be
// one that Pending returned.
func (c *Registration) MarkApplied(done chan struct{}) {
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
