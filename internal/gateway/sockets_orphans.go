package gateway

import (
	"sync"
	"time"

	"gopush/internal/gateway/poll"
)

// After a socket is closed, the kernel keeps trying to deliver its output. Such a socket is called
// an orphan. The node can neither measure nor free its memory, so it leaves only a limited amount
// of output to orphans, and resets the other slow connections.

// orphanLifetime is about how long Linux keeps an orphan whose client does not read.
const orphanLifetime = 5 * time.Minute

// An orphanAllowance limits the output of orphans. It refills evenly, from empty to full in one
// orphanLifetime. It is safe for concurrent use.
type orphanAllowance struct {
	mu     sync.Mutex
	fullAt time.Time // when the allowance is complete again
}

// take uses the given bytes of an allowance of the given size, and reports whether they were left.
func (a *orphanAllowance) take(bytes int, size int64) bool {
	// For example, a fifth of the allowance takes a fifth of orphanLifetime to refill.
	cost := time.Duration(float64(orphanLifetime) * float64(bytes) / float64(size))

	a.mu.Lock()
	defer a.mu.Unlock()
	untilFull := max(time.Until(a.fullAt), 0) + cost
	if untilFull > orphanLifetime {
		return false
	}
	a.fullAt = time.Now().Add(untilFull)
	return true
}

// MayOrphan reports whether the kernel may keep the given bytes for a slow client after its socket
// is closed, and if so, counts them. Otherwise the caller must reset the connection.
func (sb *socketBudget) MayOrphan(bytes int) bool {
	return bytes <= maxAbandoned || sb.orphans.take(bytes, sb.Limit()/8)
}

// abandon is called before the socket of c is closed. It does for net/http what sender.Abandon does
// for a loop. The argument reports whether a limit is the reason for closing.
func (c *httpConn) abandon(isEvicted bool) {
	withDescriptor(c.socket, func(fd int32) {
		p := poll.ProgressOf(fd)
		isSlow := isEvicted || hasStoppedReading(p)
		if isSlow && !c.g.sockets.MayOrphan(p.Unacknowledged) {
			poll.DiscardAfter(fd, 0)
		}
	})
}

// evict closes the socket of c because of a limit, and reports whether it was open. net/http then
// notices that, and calls Close.
func (c *httpConn) evict() bool {
	c.abandon(true)
	return c.socket.Close() == nil
}
