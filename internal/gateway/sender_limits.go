package gateway

import "time"

// This comment states when a client is closed for its output. The rule is that while the node has
// memory, a client is closed only for output that it has failed to read.
//
// Output waits in a connection's queue for one of two reasons, and counts against different limits:
//
//   - Held-back output waits for the node, which sends a little at a time while the kernel's memory
//     is short (sockets.go). It counts only against max_memory_bytes.
//   - All other output is unread, and also counts against the client's own limits.
//
// A shortage is a time in which the kernel's memory is short. During one, new output for a client of
// a public listener is held back unless the client lags, which means that the node has been waiting
// for the client for about a second (TrackLag). Whatever the client receives reduces its unread
// output first. So a client that reads faster than its messages arrive is never closed for a backlog
// that the node has caused.
//
// A client is closed with the reason Slow in these cases:
//
//  1. Its unread output would exceed max_pending_bytes or max_pending_messages (ExceedsLimits), and
//     the policy in slow_consumers can neither drop the message nor leave it in the store
//     (fanout_slow_policy.go). Notices that must arrive have twice the limit (sendOrCloseSlow).
//  2. It has read nothing for minutes. Its protocol decides that from Session.UnreadFor.
//
// If the node's memory is full, the node first waits for clients to read. It then closes clients
// with the reason Memory, in this order:
//
//  3. During a shortage, it closes the largest stalled clients, which have stopped reading. Together
//     they may keep 3/4 of the limit on the kernel's memory. While other output waits for memory,
//     they may keep only half of max_memory_bytes. closeStalled has the details.
//  4. It closes the largest connections, stalled or not (CloseLargest), when max_memory_bytes is
//     exceeded. During a shortage, pushes first wait for up to maxMemoryWait (fanout.waitsForQueues).
//
// Catch-ups never exceed max_memory_bytes, and could wait forever for memory that no client frees.
// So case 4 also applies when no waiting catch-up has advanced for some seconds
// (catchUps.isStalled), or immediately if another address has nearly all of the memory.
//
// Two other closes have the reason Slow although they do not depend on the queue: a catch-up has a
// gap that the protocol cannot report (catchup.go), or too many steps wait (Session.Do).

// maxLag is the value of outputQueue.lag from which a client lags. The time lets a distant or busy
// client begin to read a burst. A client that never reads gets that much more output before it
// reaches its limits.
const maxLag = time.Second

// TrackLag is called at each measurement of the sockets if c has a queue. The argument "isBusy"
// reports whether c has yet to acknowledge some of what it was sent, and "elapsed" is the time
// since the last measurement.
//
// The lag grows while the node waits for the client, and shrinks while the client waits for the
// node. It may exceed maxLag, so that a slow client still lags when its socket is briefly empty.
//
// A client that waits for the node has read all that it got. So TrackLag then also restarts the
// time of Session.UnreadFor (outputQueue.lastWrite).
func (sn *sender) TrackLag(l *loop, c *conn, isBusy bool, elapsed time.Duration) {
	q := c.out
	if isBusy {
		q.lag = min(q.lag+elapsed, 2*maxLag)
	} else {
		q.lag = max(q.lag-elapsed, 0)
		q.lastWrite = l.seconds()
	}
}

// IsBehind reports whether c has a queue in which new output would count as unread.
//
//	Queue | Listener | Kernel's memory | Client lags | New output
//	no    | any      | any             | any         | is not queued yet
//	yes   | other    | any             | any         | is unread
//	yes   | public   | enough          | any         | is unread
//	yes   | public   | short           | yes         | is unread
//	yes   | public   | short           | no          | is held back
func (sn *sender) IsBehind(l *loop, c *conn) bool {
	if c.out == nil {
		return false
	}

	nodeHoldsBack := c.kind() == Public && l.g.sockets.IsShort()
	clientLags := c.out.lag >= maxLag
	return !nodeHoldsBack || clientLags
}

// ExceedsLimits reports whether new output of the given numbers of bytes and messages would exceed
// the limits on c's unread output.
func (sn *sender) ExceedsLimits(l *loop, c *conn, bytes, messages int) bool {
	// Output without messages has a limit in the code that produces it.
	if messages <= 0 {
		return false
	}
	// A client without unread output may get any single message, however large.
	unreadBytes, unreadMessages := c.out.unread() // Both are 0 if c has no queue.
	if unreadBytes == 0 {
		return false
	}
	// Held-back output counts only against max_memory_bytes.
	if !sn.IsBehind(l, c) {
		return false
	}

	limits := l.g.limits.Load()
	return unreadBytes+bytes > limits.MaxPendingBytes || unreadMessages+messages > limits.MaxPendingMessages
}
