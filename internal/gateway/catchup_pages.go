package gateway

import (
	"context"
	"unsafe"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// A page of missed messages has at least one message, however large that message is. The size of a
// page is only known after the read. So each read reserves enough for the largest possible page
// from the memory budget of replies. After the read, the reservation shrinks to the page's real
// size, until the loop has taken the page.
//
// Such large reservations allow only a few reads at once, which is slow if each read waits for the
// network. So a shared store is first asked for a short backlog: a read with a strict size limit
// (channel.Hub.ResumeShort).

// maxShortBacklog is an upper bound, in bytes, for a short backlog and for the missed messages in
// the answer to a subscription.
const maxShortBacklog = maxAnswerBytes / maxEscaped

// readInPool reads missed messages on behalf of c, in three steps:
//
//   - It waits until it can reserve memory for the read. The argument "reserved" is the size in
//     bytes.
//   - The worker pool runs the function "read", which returns the size of the messages that it
//     keeps.
//   - The loop calls the function "then", unless c has been closed. The argument "done" of that
//     function is false if the pool was too busy to run "read".
func (cu *catchUps) readInPool(l *loop, c *conn, reserved int64, read func() (size int), then func(c *conn, done bool)) {
	g, id, from := l.g, c.id, l.peers.Address(l, c)
	finish := func(size int, done bool) {
		kept := min(int64(size), reserved)
		g.admission.end(from)
		result := jobResult{func(l *loop) {
			if kept > 0 {
				g.replyBudget.release(0, kept, g.replyMemoryLimit())
			}
			if c := l.find(id); c != nil {
				then(c, done)
			}
		}, effortPerResult + size/resultBytesPerEffort}
		g.replyBudget.release(1, reserved-kept, g.replyMemoryLimit())
		l.do(func(l *loop) { l.jobs.QueueResult(from, result) })
	}
	g.admission.begin(from)
	g.replyBudget.reserve(from, reserved, g.replyMemoryLimit(), func() {
		if !g.pool.runFor(from, func() { finish(read(), true) }) {
			finish(0, false)
		}
	})
}

// pageReservation returns the bytes that the read of one page may need.
func (g *Gateway) pageReservation(short bool) int64 {
	if short {
		return reservationFor(maxShortBacklog)
	}
	return reservationFor(max(g.limits.Load().MaxMessageBytes, maxShortBacklog))
}

// readPage reads a page of the key's stored messages whose IDs are above the given position. It may
// block for StoreTimeout. If "short" is true, it makes a read with a strict size limit, which may
// fail with channel.ErrNotShort.
func (g *Gateway) readPage(key string, position int64, first, short bool) (channel.Page, error) {
	ctx, cancel := context.WithTimeout(context.Background(), g.cfg.StoreTimeout)
	defer cancel()
	if short {
		return g.cfg.Backlogs.ResumeShort(ctx, key, position, first)
	}
	return g.cfg.Keys.Resume(ctx, key, position, first)
}

// sizeOf returns the bytes of memory that messages use.
func sizeOf(messages []message.Message) int {
	size := len(messages) * int(unsafe.Sizeof(message.Message{}))
	for i := range messages {
		size += messages[i].Size()
	}
	return size
}
