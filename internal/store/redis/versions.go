package redis

import (
	"context"
	"fmt"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
)

// versionsKind marks the Redis key that lua/versions.lua describes.
const versionsKind = 'v'

var (
	currentVersionScript = newReader("record", "versions", "currentversion")
	skipReplacedScript   = newReader("record", "versions", "skipreplaced")
	deleteVersionsScript = newRemover("record", "remove", "versions", "deleteversions")
)

// namesWithVersions is like names, but adds the Redis key that describes the key's versions.
func (k keyspace) namesWithVersions(key string) []string {
	return append(k.names(key), k.name(versionsKind, key))
}

// CurrentVersion implements store.Versions.
func (s *messageStore) CurrentVersion(ctx context.Context, key string, q store.VersionQuery) (*message.Message, error) {
	series := store.SeriesOf(&message.Message{ID: q.ID, Meta: &message.Meta{Name: q.Name}})
	reply, err := s.runOnVersions(ctx, currentVersionScript, key, formatID(q.ID), series)
	if err != nil || len(reply) == 0 {
		return nil, err
	}
	m, err := parseEntry(key, &reply[0])
	if err != nil {
		return nil, err
	}
	return &m, nil
}

// SkipReplaced implements store.Versions.
func (s *messageStore) SkipReplaced(ctx context.Context, key string, ids []int64) ([]int64, error) {
	reply, err := s.runOnVersions(ctx, skipReplacedScript, key, appendIDs(nil, ids)...)
	if err != nil {
		return nil, err
	}
	if len(reply) != len(ids) {
		return nil, fmt.Errorf("skipreplaced.lua replied %d IDs for %d", len(reply), len(ids))
	}
	return parseAll(reply, (*rueidis.RedisMessage).AsInt64)
}

// DeleteVersions implements store.Versions.
func (s *messageStore) DeleteVersions(ctx context.Context, key string, ids []int64, byAnyID bool) (deleted []store.Version, err error) {
	reply, err := s.runOnVersions(ctx, deleteVersionsScript, key, appendIDs([]string{formatBool(byAnyID)}, ids)...)
	if err != nil {
		return nil, err
	}
	if len(reply) == 1 {
		return nil, message.ErrStream
	}
	values, err := parseAll(reply, (*rueidis.RedisMessage).AsInt64)
	for ; len(values) >= 2; values = values[2:] {
		deleted = append(deleted, store.Version{ID: values[0], First: values[1]})
	}
	return deleted, err
}

// runOnVersions runs a script that uses lua/versions.lua, and replies with an array.
func (s *messageStore) runOnVersions(ctx context.Context, sc script, key string, args ...string) ([]rueidis.RedisMessage, error) {
	reply, err := s.redis.runScript(ctx, sc, s.keyspace.namesWithVersions(key), append(s.data.timeArgs(), args...)...)
	if err != nil {
		return nil, fmt.Errorf("messages of %q: %w", key, err)
	}
	return reply.ToArray()
}

func appendIDs(args []string, ids []int64) []string {
	for _, id := range ids {
		args = append(args, formatID(id))
	}
	return args
}
