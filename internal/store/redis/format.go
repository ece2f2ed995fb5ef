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

const formatVersion = 1 // version of the data layout in Redis

// readFormat reads the format entry, and creates it if it is missing. The format entry is a Redis
// hash that holds the version of the data layout, the time when the data was created, and what is
// known about evictions. readFormat fails if Redis accepts no writes.
func (s *Store) readFormat(ctx context.Context) error {
	masters := s.loadMasters()
	now, texts := s.cfg.Now(), masters.formatStates()
	args := append([]string{strconv.Itoa(formatVersion), formatID(message.IDAt(now)), rand.Text(), formatID(s.knownLimit.Load()), formatID(s.idUpperBound(now))}, texts...)
	reply, err := s.runPipeline(ctx, []scriptCall{{setFormatScript, []string{s.formatName()}, args}})[0].ToMessage()
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("it did not answer in %v", probeTimeout)
	}
	if err != nil {
		return err
	}
	if err := s.applyFormat(reply, masters.joinStates(texts...)); err != nil {
		return incompatibleError{err}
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
	if r := s.history.Load(); r != nil {
		return r.created
	}
	return 0
}

func (s *Store) formatName() string { return s.cfg.Prefix + "format" }

// tryReadOnly is called when a write at startup has failed with writeErr. It reports whether Redis
// still answers reads and contains data in gopush's format. If so, it marks the store as unhealthy,
// and the store can serve reads.
func (s *Store) tryReadOnly(ctx context.Context, writeErr error) bool {
	if _, isReply := rueidis.IsRedisErr(writeErr); !isReply {
		return false
	}
	reply, err := s.do(ctx, s.client.B().Hmget().Key(s.formatName()).Field("version", "created", "id", "evicted", "limit").Build())[0].ToMessage()
	if err != nil || s.applyFormat(reply, s.loadMasters().joinStates("unknown!")) != nil {
		return false
	}
	s.healthErr.Store(&writeErr)
	s.cfg.Log.Error("redis takes no writes, stored pushes are refused", "err", writeErr)
	return true
}

// applyFormat updates the store from the fields of the Redis hash that describes the stored data.
// The reply contains, in order:
//
//   - the version of the data layout
//   - the time when the data was created
//   - the random ID that Identity returns; missing in data from the previous release of gopush,
//     until a newer node writes it
//   - an upper bound for the IDs of evicted messages
//   - the highest message ID that any node may assign
//
// The last parameter is the result of masterStates.joinStates, which is kept for later script
// calls.
func (s *Store) applyFormat(reply rueidis.RedisMessage, masterStates string) error {
	values, err := reply.AsStrSlice()
	if err != nil || len(values) != 5 {
		return fmt.Errorf("%s is not gopush's (%v): use another redis.prefix", s.formatName(), err)
	}
	if values[0] != strconv.Itoa(formatVersion) {
		return fmt.Errorf("what has the prefix %q has format %s, this gopush knows format %d: use the gopush that wrote it, or another redis.prefix",
			s.cfg.Prefix, values[0], formatVersion)
	}
	created, err := parseID(values[1])
	if err != nil {
		return fmt.Errorf("%s is not gopush's: %w", s.formatName(), err)
	}
	evicted, errEvicted := parseID(values[3])
	limit, errLimit := parseID(values[4])
	if err := errors.Join(errEvicted, errLimit); err != nil {
		return fmt.Errorf("%s is not gopush's: %w", s.formatName(), err)
	}
	s.raiseKnownLimit(limit)
	s.identity.Store(&values[2])
	if before := s.history.Swap(&dataHistory{created, evicted, masterStates}); before != nil && before.created != created {
		s.cfg.Log.Warn("redis lost what was stored", "since", message.IDTime(created))
	}
	return nil
}
