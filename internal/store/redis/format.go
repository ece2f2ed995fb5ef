package redis

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"

	"github.com/redis/rueidis"

	"gopush/internal/message"
)

const format = 1 // version of the data layout in Redis

// readFormat reads the format entry, which says since when the data is complete, and creates it if
// it is missing. It fails if Redis accepts no writes.
func (s *Store) readFormat(ctx context.Context) error {
	known := s.seen()
	now, texts := s.cfg.Now(), known.texts()
	args := append([]string{strconv.Itoa(format), formatMid(message.MidAt(now)), rand.Text(), formatMid(s.limit.Load()), formatMid(s.unpassed(now))}, texts...)
	reply, err := s.runAll(ctx, []scriptCall{{setFormatScript, []string{s.formatName()}, args}})[0].ToMessage()
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("it did not answer in %v", askTimeout)
	}
	if err != nil {
		return err
	}
	if err := s.setFormat(reply, known.compared(texts...)); err != nil {
		return incompatible{err}
	}
	return nil
}

// Identity returns the random ID of the data under this prefix in this Redis, or "" while it is not
// known. Stores with the same ID share their data. The ID changes when Redis is emptied or
// replaced, which the store notices within a second.
func (s *Store) Identity() string {
	if id := s.identity.Load(); id != nil {
		return *id
	}
	return ""
}

// Created implements store.Dated.
func (s *Store) Created() int64 {
	if r := s.record.Load(); r != nil {
		return r.created
	}
	return 0
}

func (s *Store) formatName() string { return s.cfg.Prefix + "format" }

// readable reports whether Redis contains data in gopush's format although it refuses writes with
// the error why. If so, the store is marked as unhealthy, but can serve reads.
func (s *Store) readable(ctx context.Context, why error) bool {
	if _, answered := rueidis.IsRedisErr(why); !answered {
		return false
	}
	reply, err := s.do(ctx, s.client.B().Hmget().Key(s.formatName()).Field("version", "created", "id", "evicted", "limit").Build())[0].ToMessage()
	if err != nil || s.setFormat(reply, s.seen().compared("unknown!")) != nil {
		return false
	}
	s.ill.Store(&why)
	s.cfg.Log.Error("redis takes no writes, stored pushes are refused", "err", why)
	return true
}

// setFormat applies the format entry in reply: the version, the time since which the data is
// complete, and the identity. Data of the previous release has no identity until a newer store can
// write one. compared is the value for record.masters.
func (s *Store) setFormat(reply rueidis.RedisMessage, compared string) error {
	values, err := reply.AsStrSlice()
	if err != nil || len(values) != 5 {
		return fmt.Errorf("%s is not gopush's (%v): use another redis.prefix", s.formatName(), err)
	}
	if values[0] != strconv.Itoa(format) {
		return fmt.Errorf("what has the prefix %q has format %s, this gopush knows format %d: use the gopush that wrote it, or another redis.prefix",
			s.cfg.Prefix, values[0], format)
	}
	created, err := parseMid(values[1])
	if err != nil {
		return fmt.Errorf("%s is not gopush's: %w", s.formatName(), err)
	}
	evicted, errEvicted := parseMid(values[3])
	limit, errLimit := parseMid(values[4])
	if err := errors.Join(errEvicted, errLimit); err != nil {
		return fmt.Errorf("%s is not gopush's: %w", s.formatName(), err)
	}
	s.noteLimit(limit)
	s.identity.Store(&values[2])
	if before := s.record.Swap(&record{created, evicted, compared}); before != nil && before.created != created {
		s.cfg.Log.Warn("redis lost what was stored", "since", message.MidTime(created))
	}
	return nil
}
