package pg

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// narrowPeriod is how long a pool stays smaller after the server has refused a connection.
	narrowPeriod = time.Minute
	// narrowInterval is the least time between two reductions, because refusals come in bursts.
	narrowInterval = 500 * time.Millisecond
)

// A gate limits the calls that use a pool at once. The driver's pool cannot change its size, so the
// gate makes it smaller while the server has no connections to spare.
type gate struct {
	slots  chan struct{} // has an element for each call in progress, and for each withheld slot
	waited atomic.Int64  // the total time.Duration for which calls have waited

	mu        sync.Mutex
	size      int       // the width while the server refuses no connection
	width     int       // the number of slots that calls may use
	withheld  int       // slots kept from use; grows to cap(slots) - width as calls end
	narrowed  time.Time // when the width was last reduced
	succeeded time.Time // when a call last ended without an error
}

func newGate(width int) *gate {
	return &gate{slots: make(chan struct{}, width), size: width, width: width}
}

// enter waits for a slot. If it returns nil, the caller must call leave.
func (g *gate) enter(ctx context.Context) error {
	if g.tryEnter() {
		return nil
	}
	began := time.Now()
	defer func() { g.waited.Add(int64(time.Since(began))) }()
	select {
	case g.slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g *gate) tryEnter() bool {
	select {
	case g.slots <- struct{}{}:
		return true
	default:
		return false
	}
}

// leave frees the slot of a call that has ended with err.
func (g *gate) leave(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if err == nil {
		g.succeeded = now
	}
	if now.Sub(g.narrowed) > narrowPeriod {
		g.width = g.size
	}
	g.withheld++
	g.applyWidth()
}

// applyWidth frees or withholds slots, as far as they are not in use. The caller holds g.mu.
func (g *gate) applyWidth() {
	for ; g.withheld > cap(g.slots)-g.width; g.withheld-- {
		<-g.slots
	}
	for g.withheld < cap(g.slots)-g.width && g.tryEnter() {
		g.withheld++
	}
}

// resize sets the size, and reports whether it has changed. A pool that was recently narrowed does
// not become wider yet.
func (g *gate) resize(size int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if size == g.size {
		return false
	}

	g.size = size
	if size < g.width || time.Since(g.narrowed) > narrowPeriod {
		g.width = size
	}
	g.applyWidth()
	return true
}

func (g *gate) currentSize() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.size
}

// narrow halves a pool that has the given number of connections, and reports whether its width has
// changed. The freed connections let other pools, other nodes and the app connect.
func (g *gate) narrow(connections int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if connections == 0 || g.width == 1 || time.Since(g.narrowed) < narrowInterval {
		return false
	}
	g.width = max(min(g.width, connections)/2, 1)
	g.narrowed = time.Now()
	g.applyWidth()
	return true
}

func (g *gate) currentWidth() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.width
}

// isRefusal reports whether an attempt to connect, which began at the given time, has failed for
// lack of free connections.
func (g *gate) isRefusal(err error, began time.Time) bool {
	// In session mode, a full PgBouncer lets a new client wait instead of refusing it. So a timeout
	// counts as a refusal if other calls have succeeded in the meantime.
	return isTooManyConnections(err) || errors.Is(err, context.DeadlineExceeded) && g.hasSucceededSince(began)
}

func (g *gate) hasSucceededSince(t time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.succeeded.After(t)
}

// isTooManyConnections reports whether the server or a pooler says that it is at its limit. Poolers
// have no SQLSTATE for that: PgBouncer names its setting, and Supavisor says "max clients reached"
// or "Max client connections reached".
func isTooManyConnections(err error) bool {
	text := strings.ToLower(err.Error())
	return Code(err) == "53300" || strings.Contains(text, "max_client_conn") || strings.Contains(text, "max client")
}
