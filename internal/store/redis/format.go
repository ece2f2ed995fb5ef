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

// tryReadOnly reports whether Redis contains data in gopush's format although it refuses writes
// with the error writeErr. If so, the store is marked as unhealthy, but can serve reads.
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

// applyFormat updates the store from a reply that contains the format entry: the version, the
// creation time of the data, its identity, the upper bound of evicted IDs, and the highest ID
// limit. Data from the previous release of gopush has no identity until a newer node can write one.
// The parameter masterStates becomes dataHistory.masterStates.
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
