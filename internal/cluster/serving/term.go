package serving

import (
	"sync/atomic"
	"time"
)

// term is the time span of the current or last lease. It is safe for concurrent use.
//
// Its times are nanoseconds since origin, by the monotonic clock. Unlike a time.Time, such a number
// can be read and changed atomically.
type term struct {
	origin      time.Time // when the Lease was created; never changes
	began, ends atomic.Int64
}

func (t *term) now() int64 { return int64(time.Since(t.origin)) }

// after returns the time that is d from now.
func (t *term) after(d time.Duration) int64 { return t.now() + int64(d) }

// isRunning reports whether the term has not ended yet.
func (t *term) isRunning() bool { return t.now() < t.ends.Load() }

// isRunningSince reports whether the term is running, and had already begun at the given time.
func (t *term) isRunningSince(since time.Time) bool {
	return t.isRunning() && t.began.Load() <= int64(since.Sub(t.origin))
}

// begin begins a new term now.
func (t *term) begin(ends int64) {
	t.began.Store(t.now())
	t.setEnd(ends)
}

// setEnd sets the end of the term, even if the term has ended.
func (t *term) setEnd(ends int64) { t.ends.Store(ends) }

// endNow ends the term immediately. Lease.Run then closes the clients.
func (t *term) endNow() { t.setEnd(0) }

// extend moves the end of the term to a later time. A term that has ended stays so, because the
// other processes may have stopped counting on this one.
func (t *term) extend(to int64) {
	for {
		ends := t.ends.Load()
		hasEnded := t.now() >= ends
		if hasEnded || to <= ends {
			return
		}
		if t.ends.CompareAndSwap(ends, to) {
			return
		}
	}
}
