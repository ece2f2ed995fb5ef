package measure

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"gopush/internal/base/sleep"
)

// liveReaders follows each stream with one reader, and counts the chunks.
type liveReaders struct {
	server   *durableServer
	clock    clock
	ctx      context.Context // ends when a reader has failed, or when the readers are stopped
	stop     context.CancelCauseFunc
	running  sync.WaitGroup
	received atomic.Int64 // chunks that have arrived, without duplicates

	mu       sync.Mutex
	trackers []sequenceTracker // by stream
	tally    Tally
	latency  *hdrhistogram.Histogram
}

// newLiveReaders creates streams that have no readers yet. The caller must call close.
func (s *durableServer) newLiveReaders(ctx context.Context, streams int) (r *liveReaders, err error) {
	r = &liveReaders{server: s, trackers: make([]sequenceTracker, streams), latency: newHistogram()}
	if r.clock, err = newClock(); err != nil {
		return nil, err
	}
	if err := s.create(ctx, streams); err != nil {
		return nil, err
	}
	r.ctx, r.stop = context.WithCancelCause(ctx)
	return r, nil
}

func (r *liveReaders) close() {
	r.stop(nil)
	r.running.Wait()
}

// connect starts the readers, and waits until the server has answered each of them.
func (r *liveReaders) connect() error {
	for i := 0; i < len(r.trackers) && r.ctx.Err() == nil; i++ {
		answered := make(chan struct{})
		r.running.Go(func() { r.stop(r.follow(i, sync.OnceFunc(func() { close(answered) }))) })
		select {
		case <-answered:
		case <-r.ctx.Done():
		}
	}
	return context.Cause(r.ctx)
}

// follow reads a stream until an error occurs. A server may end a response at any time, and the
// reader then continues at its last offset.
func (r *liveReaders) follow(stream int, answered func()) (err error) {
	offset := []byte("-1")
	for {
		if offset, err = r.readResponse(stream, offset, answered); err != nil {
			return fmt.Errorf("read stream %d: %w", stream, err)
		}
	}
}

// readResponse reads the events of one response, and returns the offset that follows them.
func (r *liveReaders) readResponse(stream int, offset []byte, answered func()) ([]byte, error) {
	c, err := dialHTTPConn(r.ctx, r.server.server.Public)
	if err != nil {
		return nil, err
	}
	defer c.close()
	resp, err := c.send(http.MethodGet, r.server.livePath(stream, string(offset)), "Accept: text/event-stream\r\n", nil)
	if err != nil {
		return nil, err
	}
	c.conn.SetDeadline(time.Time{})
	answered()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		if _, rest, ok := bytes.Cut(lines.Bytes(), []byte(`"streamNextOffset":"`)); ok {
			next, _, _ := bytes.Cut(rest, []byte(`"`))
			offset = append(offset[:0], next...)
		} else if err := visitChunks(lines.Bytes(), stream, r.record); err != nil {
			return nil, err
		}
	}
	return offset, lines.Err()
}

func (r *liveReaders) record(m receivedMessage) {
	latency := r.clock.now() - m.sent
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.trackers[m.key].record(m, &r.tally) {
		return
	}
	recordDuration(r.latency, latency)
	r.received.Add(1)
}

// resetLatency forgets the latencies of the chunks that have arrived.
func (r *liveReaders) resetLatency() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latency.Reset()
}

// await waits until each stream has delivered as many chunks as were sent to it. If no chunk
// arrives for replyTimeout, it gives up, and finish counts the rest as lost.
func (r *liveReaders) await(sent []int64) error {
	last, progressed := int64(0), time.Now()
	for want := sumOf(sent); last < want && time.Since(progressed) < replyTimeout && sleep.For(r.ctx, time.Millisecond) == nil; {
		if now := r.received.Load(); now > last {
			last, progressed = now, time.Now()
		}
	}
	return context.Cause(r.ctx)
}

// finish stops the readers, and returns what they have counted.
func (r *liveReaders) finish(sent []int64) Tally {
	r.close()
	for i := range r.trackers {
		r.trackers[i].countLost(sent[i], &r.tally)
	}
	return r.tally
}

func sumOf(counts []int64) (sum int64) {
	for _, n := range counts {
		sum += n
	}
	return sum
}
