// Package logqueue keeps a slow reader of the log from stopping the program. Lines wait in memory
// for a goroutine that writes them. While too many are waiting, further lines are dropped.
package logqueue

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxBytes     = 2 << 20 // the size of the waiting lines above which ordinary lines are dropped
	reserveBytes = 2 << 20 // further room for important lines

	// importantWait is how long the author of an important line waits until the line is written.
	importantWait = time.Second

	// atomicWrite is how many bytes Linux writes to a pipe without mixing in other output.
	atomicWrite = 4096
)

// Queue holds the lines of a log until they are written. It is safe for concurrent use.
type Queue struct {
	// Dropped counts the lines that were lost because the queue was full or a write failed.
	Dropped atomic.Int64

	out    io.Writer
	format slog.Handler // writes to the queue
	size   atomic.Int64 // bytes that wait or are being written

	reported int64 // dropped lines that the log has mentioned; owned by the writing goroutine

	mu        sync.Mutex    // guards the following fields
	waiting   []byte        // the next batch of lines
	written   chan struct{} // closed when the newest batch has been written
	busySince time.Time     // when the current write began; zero while no goroutine writes
}

// New returns a queue in front of out. The function newHandler chooses the format and the level.
func New(out io.Writer, newHandler func(io.Writer) slog.Handler) *Queue {
	q := &Queue{out: out}
	q.format = newHandler((*input)(q))
	return q
}

// Logger returns a logger that writes to q. It blocks only for important lines.
func (q *Queue) Logger() *slog.Logger { return slog.New(handler{q.format, q}) }

// Flush waits until the lines so far are written, but no longer than the timeout. The time for
// which the output has already stalled counts, so that one stall does not delay every caller.
func (q *Queue) Flush(timeout time.Duration) {
	q.mu.Lock()
	written, busySince := q.written, q.busySince
	q.mu.Unlock()
	if busySince.IsZero() {
		return
	}

	select {
	case <-written:
	case <-time.After(timeout - time.Since(busySince)):
	}
}

type importantKey struct{}

// Important returns the context for a line that should not be lost. Such a line may use a reserve,
// and logging it waits up to a second for the write. An event loop must therefore not log one.
func Important() context.Context {
	return context.WithValue(context.Background(), importantKey{}, true)
}

// handler drops the lines for which its queue has no room.
type handler struct {
	slog.Handler
	queue *Queue
}

func (h handler) Handle(ctx context.Context, r slog.Record) error {
	limit := int64(maxBytes)
	if ctx.Value(importantKey{}) != nil {
		limit += reserveBytes
		defer h.queue.Flush(importantWait)
	}

	if h.queue.size.Load() >= limit {
		h.queue.Dropped.Add(1)
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.queue}
}

func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.queue}
}

// input is a Queue in its role as the writer of formatted lines.
type input Queue

func (in *input) Write(line []byte) (int, error) {
	q := (*Queue)(in)
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		q.written = make(chan struct{})
	}
	q.waiting = append(q.waiting, line...)
	q.size.Add(int64(len(line)))

	if q.busySince.IsZero() {
		q.busySince = time.Now()
		go q.writeAll()
	}
	return len(line), nil
}

// writeAll writes batches until the queue is empty.
func (q *Queue) writeAll() {
	for {
		batch, written := q.takeBatch()
		if len(batch) == 0 {
			return
		}

		var err error
		for len(batch) > 0 {
			n := wholeLines(batch)
			err = q.write(batch[:n])
			batch = batch[n:]
		}
		if lost := q.Dropped.Load() - q.reported; lost > 0 && err == nil {
			q.reported += lost
			slog.New(q.format).Warn("log lines were dropped because the log could not be written in time", "lines", lost)
		}
		close(written)
	}
}

// takeBatch returns the waiting lines, and the channel to close when they are written. If there are
// none, the calling goroutine must end.
func (q *Queue) takeBatch() (batch []byte, written chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	batch, q.waiting = q.waiting, nil
	if len(batch) == 0 {
		q.busySince = time.Time{}
	}
	return batch, q.written
}

func (q *Queue) write(lines []byte) error {
	n, err := q.out.Write(lines)
	q.Dropped.Add(int64(bytes.Count(lines[n:], []byte{'\n'})))
	q.size.Add(-int64(len(lines)))

	q.mu.Lock()
	defer q.mu.Unlock()
	q.busySince = time.Now()
	return err
}

// wholeLines returns the size of the first line of b, and of the further lines that fit into the
// same atomic write.
func wholeLines(b []byte) (size int) {
	for line := range bytes.Lines(b) {
		if size > 0 && size+len(line) > atomicWrite {
			break
		}
		size += len(line)
	}
	return size
}
