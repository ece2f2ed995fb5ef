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
// ctx ends. It then allows up to one second for writing the remaining data, and returns the reason
// why the connection ended.
func (e *endpoint) exchangeFrames(ctx context.Context, read func() error) error {
	conn := e.in.conn // A timer may outlive this call, and must not keep the node in memory.
	var wg sync.WaitGroup
	wg.Go(func() {
		beat := resp.AppendBulk(appendHeader(nil, e.kind, 1), e.frameName("beat")) // sent when the link is idle
		if err := e.queue.writeLoop(conn, e.links.cfg.Beat, beat); err != nil {
			e.setCloseReason(err)
		}
		conn.Close()
	})

	// Each way to end leads to a closed connection, which makes "read" return: the writer closes it
	// when it has emptied the closed queue or has failed, and a timer closes it if the writer hangs.
	stop := context.AfterFunc(ctx, func() {
		e.setCloseReason(ErrStopped)
		e.queue.close()
		time.AfterFunc(closeTimeout, func() { conn.Close() })
	})
	defer stop()

	err := e.setCloseReason(read())
	e.queue.close()
	closing := time.AfterFunc(closeTimeout, func() { conn.Close() })
	wg.Wait()
	closing.Stop()
	return err
}

// closeTimeout limits the time for writing the remaining data when a connection ends.
const closeTimeout = time.Second
