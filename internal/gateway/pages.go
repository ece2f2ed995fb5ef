package gateway

import (
	"context"
	"unsafe"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// A page of missed messages has at least one message, however large that is, and its size is only
// known after the read. So each read reserves enough for the largest possible page from the memory
// budget of replies. After the read it keeps only the page's real size, until the loop has taken
// the page.
//
// That reservation allows few reads at once, which is slow if each waits for a network. So a shared
// store is first asked for a short backlog, which has a strict size limit
// (channel.Hub.ResumeShort).

// maxShort is an upper bound for the bytes of a short backlog, and of the messages in an answer.
const maxShort = maxAnswered / maxEscaped

// readPages waits until it can reserve memory, and then runs the function read in the pool on
// behalf of c. That function returns the size of the messages that it keeps. Afterwards the loop
// calls the function then, unless c has been closed. The argument done is false if the pool was too
// busy to run read.
func (l *loop) readPages(c *conn, reserved int64, read func() (size int), then func(c *conn, done bool)) {
	g, id, from := l.g, c.id, l.address(c)
	finish := func(size int, done bool) {
		kept := min(int64(size), reserved)
		g.joining.end(from)
		result := joined{func(l *loop) {
			if kept > 0 {
				g.replies.release(0, kept, g.roomForReplies())
			}
			if c := l.find(id); c != nil {
				then(c, done)
			}
		}, effortToJoin + size/effortJoinBytes}
		g.replies.release(1, reserved-kept, g.roomForReplies())
		l.do(func(l *loop) { l.joins.Add(from, result) })
	}
	g.joining.begin(from)
	g.replies.begin(from, reserved, g.roomForReplies(), func() {
		if !g.pool.runFor(from, func() { finish(read(), true) }) {
			finish(0, false)
		}
	})
}

// roomForPage returns the bytes that the read of one page may need.
func (g *Gateway) roomForPage(short bool) int64 {
	if short {
		return roomFor(maxShort)
	}
	return roomFor(max(g.limits.Load().MaxMessageBytes, maxShort))
}

// readPage reads the stored messages of key after position. It may block for StoreTimeout. If short
// is set, it may return channel.ErrNotShort.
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
		size += len(messages[i].Payload)
	}
	return size
}
