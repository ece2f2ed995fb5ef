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

const format = 1 // of what is in Redis

// readFormat learns since when there is a record of what was stored, and writes it where there is none. It fails where Redis takes
// no writes.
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

// Identity returns the random ID of what is stored in this Redis with this prefix, or "" while it is not known. Stores with the same ID
// share what they store. The ID changes when Redis is emptied or replaced, which is noticed within a second.
func (s *Store) Identity() string {
	if id := s.identity.Load(); id != nil {
		return *id
	}
	return ""
}

// Created implements channel.Dated.
func (s *Store) Created() int64 {
	if r := s.record.Load(); r != nil {
		return r.created
	}
	return 0
}

func (s *Store) formatName() string { return s.cfg.Prefix + "format" }

// readable tells whether Redis has gopush's format, though it takes no writes now, which is why. It may be read from then.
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

// setFormat takes the version of the format, since when there is a record, and the ID of what is stored. That of the previous version has no ID
// until a store that knows of IDs may write one. compared is record.masters.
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
