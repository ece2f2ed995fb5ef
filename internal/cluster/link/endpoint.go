package link

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/wire/resp"
)

// endpoint holds what the dialling and the accepting end of a connection have in common.
type endpoint struct {
	links *Links // set at creation, never changes
	kind  byte   // the kind of the frames that this end sends: commandFrame or pushFrame

	auth      authState // the parties and the secret that the handshake established
	sentHello []byte    // the Hello that this node sent in the handshake

	in          input // owned by the reading goroutine, except for in.conn
	queue       queue
	closeReason atomic.Pointer[error] // the first error that was reported for the end
}

// frameName returns the name of a frame that both ends send. Commands are in upper case.
func (e *endpoint) frameName(name string) string {
	if e.kind == commandFrame {
		return strings.ToUpper(name)
	}
	return name
}

// setCloseReason records err unless an error is already recorded, and returns the recorded error.
func (e *endpoint) setCloseReason(err error) error {
	e.closeReason.CompareAndSwap(nil, &err)
	return *e.closeReason.Load()
}

// close closes the connection and records err as the reason.
func (e *endpoint) close(err error) {
	e.setCloseReason(err)
	e.in.conn.Close()
}

// run is like exchangeFrames, and counts the end of the link.
func (e *endpoint) run(ctx context.Context, read func() error) error {
	err := e.exchangeFrames(ctx, read)
	e.links.Stats.Broken[breakReason(err)].Add(1)
	return err
}

// exchangeFrames runs the writer of the queue and the given read function until one of them fails or
// ctx ends. It returns the reason why the connection ended.
//
// Whatever comes first, the end takes the same course: the writer returns and closes the
// connection, which makes "read" return too. To stop a writer that has not failed, the queue is
// closed. The writer then has closeTimeout to write the remaining data.
func (e *endpoint) exchangeFrames(ctx context.Context, read func() error) error {
	var writer sync.WaitGroup
	writer.Go(e.writeAndClose)
	stop := context.AfterFunc(ctx, func() {
		e.setCloseReason(ErrStopped)
		e.stopWriter()
	})
	defer stop()

	readErr := read() // blocks for as long as the link is up

	reason := e.setCloseReason(readErr)
	timeout := e.stopWriter()
	writer.Wait()
	timeout.Stop()
	return reason
}

// writeAndClose writes the queue until it is closed and empty, or a write fails. It then closes the
// connection.
func (e *endpoint) writeAndClose() {
	heartbeat := resp.AppendBulk(appendHeader(nil, e.kind, 1), e.frameName("beat"))
	if err := e.queue.writeLoop(e.in.conn, e.links.cfg.Beat, heartbeat); err != nil {
		e.setCloseReason(err)
	}
	e.in.conn.Close()
}

// stopWriter closes the queue. It returns a timer that closes the connection if the writer hangs.
func (e *endpoint) stopWriter() *time.Timer {
	e.queue.close()
	conn := e.in.conn // The timer may outlive the link. Through e, it would keep the node in memory.
	return time.AfterFunc(closeTimeout, func() { conn.Close() })
}

// closeTimeout limits the time for writing the remaining data when a connection ends.
const closeTimeout = time.Second
