package link

import (
	"net"
	"time"
)

// writeLoop writes the queued data to conn until the queue is closed and empty, or a write fails.
// While the queue is idle, it sends the frame "heartbeat" twice per interval.
func (q *queue) writeLoop(conn net.Conn, interval time.Duration, heartbeat []byte) error {
	ticker := time.NewTicker(interval / checksPerBeat)
	defer ticker.Stop()
	var batch []chunk    // kept for reuse
	var view net.Buffers // kept for reuse
	for {
		batch = q.take(batch[:0], ticker.C, heartbeat)
		if len(batch) == 0 {
			return nil
		}
		for rest := batch; len(rest) > 0; {
			n, bytes := nextWrite(rest)
			if err := writeChunks(conn, &view, rest[:n]); err != nil {
				return err
			}
			q.markWritten(rest[:n], bytes)
			rest = rest[n:]
		}
		clear(batch)
	}
}

// maxSpareChunks limits the capacity of queue.full that is kept after a burst.
const maxSpareChunks = 256

// take waits for queued data and appends all of it to dst. It appends nothing if the queue is
// closed and empty.
func (q *queue) take(dst []chunk, tick <-chan time.Time, heartbeat []byte) []chunk {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.awaitData(tick, heartbeat)

	q.sealTail()
	dst = append(dst, q.full...)
	clear(q.full)
	q.full = q.full[:0]
	if cap(q.full) > maxSpareChunks {
		q.full = nil
	}
	return dst
}

// idleTicks is the number of ticks after which an idle writer sends a heartbeat. A heartbeat
// interval has checksPerBeat ticks, so this is half an interval.
const idleTicks = 2

// awaitData waits until the queue has data or is closed. After idleTicks, it queues the heartbeat
// itself. The caller must hold mu, which is released during the wait.
func (q *queue) awaitData(tick <-chan time.Time, heartbeat []byte) {
	ticks := 0
	q.beforeTake()
	for q.size == 0 && !q.closing {
		if hasTicked := q.sleep(tick); hasTicked {
			ticks++
		}
		if ticks == idleTicks {
			q.commit(append(q.reserve(len(heartbeat)), heartbeat...))
		}
		q.beforeTake()
	}
}

// sleep waits until the writer is woken or tick fires. The caller must hold mu, which is released
// during the wait.
func (q *queue) sleep(tick <-chan time.Time) (hasTicked bool) {
	q.asleep = true
	q.mu.Unlock()
	select {
	case <-q.wake:
	case <-tick:
		hasTicked = true
	}
	q.mu.Lock()

	// If q.asleep is false after a tick, another goroutine has cleared it in unlockAndWake, and has
	// sent or will send a signal on q.wake. Receive that signal now, so that it is not left in the
	// channel.
	if hasTicked && !q.asleep {
		q.mu.Unlock()
		<-q.wake
		q.mu.Lock()
	}
	q.asleep = false
	return hasTicked
}

// markWritten frees chunks that have been written, and have the given total size.
func (q *queue) markWritten(written []chunk, bytes int) {
	for _, c := range written {
		if c.pooled {
			q.chunks.put(c.bytes)
		}
	}
	q.mu.Lock()
	q.size -= bytes
	q.mu.Unlock()
}

// nextWrite returns how many of the leading chunks to combine in one write, and their total size in
// bytes. It always includes at least one chunk.
func nextWrite(batch []chunk) (n, bytes int) {
	for _, c := range batch {
		if n > 0 && bytes+len(c.bytes) > writeBytes {
			break
		}
		bytes += len(c.bytes)
		n++
	}
	return n, bytes
}

// writeChunks writes the given chunks to conn. It sets no write deadline. A peer that still sends
// data is alive and may just be slow. If the peer is silent, the reading goroutine closes the
// connection, which ends the write.
func writeChunks(conn net.Conn, view *net.Buffers, parts []chunk) error {
	if len(parts) == 1 {
		_, err := conn.Write(parts[0].bytes)
		return err
	}
	*view = (*view)[:0]
	for _, c := range parts {
		*view = append(*view, c.bytes)
	}
	left := *view // WriteTo consumes its slice, and "view" must keep the array for the next call.
	_, err := left.WriteTo(conn)
	clear(*view)
	return err
}
