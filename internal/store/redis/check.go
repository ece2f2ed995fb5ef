package redis

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// incompatibleError makes an error match store.ErrIncompatible without changing its text. Open
// returns it if Redis is too old, is not a cluster although one is configured, or has data of
// another program or a newer gopush under the prefix. Other errors can go away: Redis may be
// unreachable, starting, full or electing a master, and an administrator can correct users and
// certificates.
type incompatibleError struct{ error }

func (e incompatibleError) Unwrap() error { return e.error }

// Is implements errors.Is.
func (incompatibleError) Is(target error) bool { return target == store.ErrIncompatible }

// CheckWrites returns nil if Redis accepts writes now, and otherwise the reason. With
// Config.WaitReplicas, enough replicas must acknowledge a write, too.
func (s *Store) CheckWrites(ctx context.Context) error {
	err := s.readFormat(ctx)
	if err == nil && s.cfg.WaitReplicas > 0 {
		_, err = s.replicatedEpoch(ctx)
	}
	if err != nil {
		return describeOpenError(&s.cfg, s.addMissingRights(ctx, err))
	}
	return nil
}

// describeOpenError adds the Redis addresses and a hint to err, and marks it as incompatible if a
// retry cannot help.
func describeOpenError(cfg *Config, err error) error {
	text := ""
	if redisErr, ok := rueidis.IsRedisErr(err); ok {
		text = redisErr.Error()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("it does not answer: %w", err)
	}
	described := fmt.Errorf("redis at %s: %w%s", strings.Join(cfg.Addresses, ", "), err, hintFor(cfg, text))
	if strings.HasPrefix(text, "WRONGTYPE") || strings.HasPrefix(text, "unknown command") || isClusterDisabled(cfg, text) {
		return incompatibleError{described}
	}
	return described
}

// hintFor returns advice to append to an error message, or "" if there is none. The parameter
// "text" is the error reply of Redis, or empty if Redis did not reply.
func hintFor(cfg *Config, text string) string {
	code, _, _ := strings.Cut(text, " ")
	switch {
	case isClusterDisabled(cfg, text):
		return " (several addresses are those of a Redis Cluster, or of Sentinels if redis.sentinel_master is set)"
	case code == "NOAUTH", code == "WRONGPASS":
		return " (see redis.username and redis.password; what cannot be seen in them counts, such as a space at the end)"
	case code == "WRONGTYPE":
		return " (another program uses this name: use another redis.prefix)"
	// The error has no upper-case Redis error code, so the lookup of the master may have failed.
	case cfg.SentinelMaster != "" && (code == "" || code != strings.ToUpper(code)):
		return fmt.Sprintf(" (is the master called %q there, and are these the Sentinels?)", cfg.SentinelMaster)
	case strings.HasPrefix(text, "unknown command 'EVAL"):
		return " (if it is a Sentinel, set redis.sentinel_master)"
	}
	return ""
}

func isClusterDisabled(cfg *Config, text string) bool {
	return len(cfg.Addresses) > 1 && strings.Contains(text, "cluster support disabled")
}

// checkServer verifies that this Redis can be used, and warns about settings that can lose
// messages.
func (s *Store) checkServer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*probeTimeout)
	defer cancel()
	if err := s.checkVersion(ctx); err != nil {
		return err
	}
	s.refreshMasters(ctx)
	if err := s.readFormat(ctx); err != nil && !s.tryReadOnly(ctx, err) {
		return describeOpenError(&s.cfg, s.addMissingRights(ctx, err))
	}
	s.checkRights(ctx)
	for addr, node := range s.client.Nodes() {
		s.checkSettings(ctx, addr, node)
	}
	return nil
}

func (s *Store) checkVersion(ctx context.Context) error {
	version, err := s.readVersion(ctx)
	if err != nil {
		return describeOpenError(&s.cfg, err)
	}
	major, _, _ := strings.Cut(version, ".")
	if n, err := strconv.Atoi(major); err != nil || n < minMajorVersion {
		return incompatibleError{fmt.Errorf("redis at %s is version %q: gopush needs 7.0 or later", strings.Join(s.cfg.Addresses, ", "), version)}
	}
	return nil
}

// readVersion returns the version of Redis. It uses HELLO, which every user may send, and falls
// back to INFO.
func (s *Store) readVersion(ctx context.Context) (string, error) {
	if hello, err := s.client.Do(ctx, s.client.B().Arbitrary("HELLO").Build()).AsMap(); err == nil {
		version := hello["version"]
		return version.ToString()
	}
	info, err := s.client.Do(ctx, s.client.B().Info().Section("server").Build()).ToString()
	_, rest, _ := strings.Cut(info, "redis_version:")
	version, _, _ := strings.Cut(rest, "\r\n")
	return version, err
}
