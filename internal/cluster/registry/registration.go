package registry

import "sync"

// Registration holds the registry entry that a process wants to have. Any goroutine may change the
// entry through Requests, and the registry's goroutine then writes it to the server.
type Registration struct {
	mu   sync.Mutex
	last Request // the most recent request
}

// A Request says what the registry's goroutine must do with the entry of this process.
type Request struct {
	Action Action
	Record []byte // the content of the entry; nil unless Action is Add

	applied chan struct{} // closed by MarkApplied; nil if Action is None
}

// Action is the kind of a Request.
type Action uint8

// These are the actions.
const (
	None   Action = iota // nothing was requested, or the removal has been applied
	Add                  // the entry must exist
	Remove               // the entry must not exist
)

// add requests an entry with the given record. The returned channel is closed when the request has
// been applied. It is never closed if another request replaces this one first.
func (c *Registration) add(record []byte) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = Request{Action: Add, Record: record, applied: make(chan struct{})}
	return c.last.applied
}

// remove is like add, but requests the removal of the entry.
func (c *Registration) remove() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	applied := make(chan struct{})
	if wasNeverAdded := c.last.Action == None; wasNeverAdded {
		close(applied)
		return applied
	}
	c.last = Request{Action: Remove, applied: applied}
	return applied
}

// Pending returns the request to work on. A request to add the entry stays pending after
// MarkApplied, because the entry may get lost.
func (c *Registration) Pending() Request {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last.Action == Remove && isClosed(c.last.applied) {
		return Request{Action: None}
	}
	return c.last
}

// MarkApplied notifies the waiting caller that r has been applied. The request must be one that
// Pending returned, and its action must not be None.
func (c *Registration) MarkApplied(r Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !isClosed(r.applied) {
		close(r.applied)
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
