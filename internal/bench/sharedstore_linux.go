package bench

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// sharedStore is a redis-server without persistence in which a subject stores its messages.
//
//	subject ──> delayProxy, if there is a delay ──> redis-server <── counts and memory
type sharedStore struct {
	*process
	proxy *delayProxy // nil without a delay
	// address of the proxy, or of Redis if there is no delay; the subject connects to it
	address   string
	roundTrip time.Duration // time of a PING to address, measured before the subject started
}

// startSharedStore starts a store and adds the given delay to each of its round trips.
func startSharedStore(ctx context.Context, delay time.Duration) (*sharedStore, error) {
	p, err := redisStreams().start(ctx, serverOptions{})
	if err != nil {
		return nil, err
	}
	s := &sharedStore{process: p, address: p.Public}
	if delay > 0 {
		if s.proxy, err = startDelayProxy(p.Public, delay); err != nil {
			s.close()
			return nil, err
		}
		s.address = s.proxy.listener.Addr().String()
	}
	if s.roundTrip, err = pingTime(s.address); err != nil {
		s.close()
		return nil, fmt.Errorf("ping the store: %w", err)
	}
	return s, nil
}

func (s *sharedStore) close() {
	if s.proxy != nil {
		s.proxy.stop()
	}
	s.stop()
}

// pauseDelay switches the delay off or on again. s may be nil.
func (s *sharedStore) pauseDelay(paused bool) {
	if s != nil && s.proxy != nil {
		s.proxy.paused.Store(paused)
	}
}

// meanDelay returns the delay that the proxy has really added since the previous call.
func (s *sharedStore) meanDelay() time.Duration {
	if s.proxy == nil {
		return 0
	}
	return s.proxy.meanDelay()
}

// pingTime returns the median time of some PINGs to a Redis server.
func pingTime(address string) (time.Duration, error) {
	conn, err := newPublisher(address, streamWriter{}, 1)
	if err != nil {
		return 0, err
	}
	defer conn.close()
	times := make([]float64, 11)
	for i := range times {
		start := time.Now()
		err := conn.call(appendCommand(nil, 1, "PING"), func(buf []byte) (int, error) { return linesEnd(buf, 1), nil })
		if err != nil {
			return 0, err
		}
		times[i] = float64(time.Since(start))
	}
	return time.Duration(median(times)), nil
}

// usedMemory returns the bytes that Redis has allocated.
func (s *sharedStore) usedMemory() (int64, error) {
	conn, err := newPublisher(s.Public, streamWriter{}, 1)
	if err != nil {
		return 0, err
	}
	defer conn.close()
	var info string
	err = conn.call(appendCommand(nil, 2, "INFO", "memory"), func(buf []byte) (int, error) {
		r := replyParser{buf: buf}
		info = string(r.bulk())
		return r.result()
	})
	if err != nil {
		return 0, fmt.Errorf("INFO memory: %w", err)
	}
	_, value, _ := strings.Cut(info, "\nused_memory:")
	value, _, _ = strings.Cut(value, "\r")
	return strconv.ParseInt(value, 10, 64)
}

// stream is a stream in Redis and the number of messages that it must have.
type stream struct {
	name     string
	messages int
}

// count compares the length of each stream with the expected number of messages, and returns the
// differences as lost or duplicated messages.
func (s *sharedStore) count(streams []stream) (tally Tally, err error) {
	var w streamWriter
	conn, err := newPublisher(s.Public, w, 1)
	if err != nil {
		return tally, err
	}
	defer conn.close()
	for batch := range slices.Chunk(streams, 500) {
		var requests []byte
		for _, want := range batch {
			requests = w.appendCountRequest(requests, want.name)
		}
		for _, want := range batch {
			var got int
			err := conn.call(requests, func(buf []byte) (n int, err error) {
				got, n, err = w.parseCount(buf)
				return n, err
			})
			if err != nil {
				return tally, fmt.Errorf("XLEN %s: %w", want.name, err)
			}
			requests = nil // The first call has sent the whole batch.
			tally.add(Tally{Received: got, Lost: max(0, want.messages-got), Duplicated: max(0, got-want.messages)})
		}
	}
	return tally, nil
}
