package measure

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"gopush/internal/cli/localpg"
)

// sharedStore is a Redis or PostgreSQL server in which the subject (the server that is being
// measured) stores its messages.
//
//	subject ──> delayProxy, if there is a delay ──> server <── counts and sizes
type sharedStore struct {
	*process
	database *database   // nil unless the server is PostgreSQL
	proxy    *delayProxy // nil without a delay
	// address of Redis or URL of PostgreSQL for the subject; it leads to the proxy if there is one
	address   string
	roundTrip time.Duration // time of a ping to address, measured before the subject started
}

// startSharedStore starts a store and adds the given delay to each of its round trips.
func startSharedStore(ctx context.Context, kind Store, delay time.Duration) (s *sharedStore, err error) {
	s = &sharedStore{}
	switch kind {
	case InPostgres:
		s.database, s.process, err = startDatabase(ctx)
	case InRedisOnDisk:
		s.process, err = redisStreams().start(ctx, serverOptions{store: Disk})
	default:
		s.process, err = redisStreams().start(ctx, serverOptions{})
	}
	if err != nil {
		return nil, err
	}
	s.address = s.Public
	if delay > 0 {
		if s.proxy, err = startDelayProxy(s.Public, delay); err != nil {
			s.close()
			return nil, err
		}
		s.address = s.proxy.listener.Addr().String()
	}
	if s.database != nil {
		s.address = localpg.URL(s.address)
		s.roundTrip, err = pingPostgres(ctx, s.address)
	} else {
		s.roundTrip, err = pingRedis(s.address)
	}
	if err != nil {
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

// newMeter starts to measure the store. If s is nil, the meter measures nothing.
func (s *sharedStore) newMeter() (*meter, error) {
	if s == nil {
		return &meter{}, nil
	}
	return newMeter(s.process)
}

// pauseDelay switches the delay off or on again. s may be nil.
func (s *sharedStore) pauseDelay(paused bool) {
	if s != nil && s.proxy != nil {
		s.proxy.paused.Store(paused)
	}
}

// meanDelay returns the delay that the proxy has really added since the previous call. s may be
// nil.
func (s *sharedStore) meanDelay() time.Duration {
	if s == nil || s.proxy == nil {
		return 0
	}
	return s.proxy.meanDelay()
}

// pingRedis returns the median time of some PINGs to a Redis server.
func pingRedis(address string) (time.Duration, error) {
	conn, err := newPublisher(address, streamWriter{}, 1)
	if err != nil {
		return 0, err
	}
	defer conn.close()
	return medianTime(func() error {
		return conn.call(appendCommand(nil, 1, "PING"), func(buf []byte) (int, error) { return linesEnd(buf, 1), nil })
	})
}

// medianTime returns the median time of some calls of ping.
func medianTime(ping func() error) (time.Duration, error) {
	times := make([]float64, 11)
	for i := range times {
		start := time.Now()
		if err := ping(); err != nil {
			return 0, err
		}
		times[i] = float64(time.Since(start))
	}
	return time.Duration(median(times)), nil
}

// usedMemory returns the bytes that Redis has allocated.
func (s *sharedStore) usedMemory() (int64, error) { return s.readInfo("memory", "used_memory") }

// readInfo returns a number from a section of the reply of Redis to INFO.
func (s *sharedStore) readInfo(section, field string) (int64, error) {
	conn, err := newPublisher(s.Public, streamWriter{}, 1)
	if err != nil {
		return 0, err
	}
	defer conn.close()
	var info string
	err = conn.call(appendCommand(nil, 2, "INFO", section), func(buf []byte) (int, error) {
		r := replyParser{buf: buf}
		info = string(r.bulk())
		return r.result()
	})
	if err != nil {
		return 0, fmt.Errorf("INFO %s: %w", section, err)
	}
	_, value, _ := strings.Cut(info, "\n"+field+":")
	value, _, _ = strings.Cut(value, "\r")
	return strconv.ParseInt(value, 10, 64)
}
