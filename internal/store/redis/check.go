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
// returns it if Redis is too old, is not a cluster although one is configured, has unsafe settings,
// or has data of another program or a newer gopush under the prefix. Other errors can go away:
// Redis may be unreachable, starting, full or electing a master, and an administrator can correct
// users and certificates.
type incompatibleError struct{ error }

func (e incompatibleError) Unwrap() error { return e.error }

// Is implements errors.Is.
func (incompatibleError) Is(target error) bool { return target == store.ErrIncompatible }

// CheckWrites returns nil if Redis accepts writes now and offers the commands that gopush needs,
// and otherwise the reason. With Config.WaitReplicas, enough replicas must acknowledge a write,
// too. A full Redis passes, because the operator needs a node in order to delete messages.
func (m *monitor) CheckWrites(ctx context.Context) error {
	err := m.checkCommands(ctx)
	if err == nil {
		err = m.readFormat(ctx)
	}
	if isReplyWith(err, "OOM") {
		err = nil
	}
	if err == nil && m.cfg.WaitReplicas > 0 {
		_, err = m.epochs.replicatedEpoch(ctx)
	}
	if err != nil {
		return describeOpenError(m.cfg, err)
	}
	return nil
}

// checkCommands returns an error unless Redis runs the commands that every node needs. It records
// the other refusals for Restrictions.
func (m *monitor) checkCommands(ctx context.Context) error {
	r, err := m.tryCommands(ctx)
	if err != nil {
		return err
	}
	m.refusals.Store(&r)
	return r.err()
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
		if cfg.TLS != nil {
			err = fmt.Errorf("%w (if this port has no TLS, turn redis.tls off, or use redis:// instead of rediss://)", err)
		}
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
	case code == "OOM":
		return " (it is full: delete data, or raise its maxmemory)"
	case code == "READONLY":
		return " (it is a replica: redis.address must lead to the master)"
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

// checkServer verifies that this Redis can be used.
func (m *monitor) checkServer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*probeTimeout)
	defer cancel()
	if err := m.checkVersion(ctx); err != nil {
		return err
	}
	m.topology.refreshMasters(ctx)
	settings, err := m.checkSettings(ctx)
	if err != nil {
		return err
	}
	// If Redis refuses to run the check, the store may still be readable, so continue. CheckWrites
	// checks the commands again later.
	if err := m.checkCommands(ctx); err != nil && !isReply(err) {
		return describeOpenError(m.cfg, err)
	}
	if err := m.readFormat(ctx); err != nil && !m.tryReadOnly(ctx, err) {
		return describeOpenError(m.cfg, err)
	}
	for _, f := range m.Restrictions() {
		m.cfg.Log.Warn("redis restricts gopush", "problem", f.Problem, "advice", f.Advice)
	}
	m.wastesMemory = m.isCopyRefused(ctx) && !m.hasSmallStreamNodes(ctx)
	if settings.isHidden {
		m.cfg.Log.Info("redis does not show its settings: make sure that it has its log on disk, or a crash loses acknowledged messages")
	}
	return nil
}

// checkVersion returns an error unless the server is Redis 7.0 or later, or compatible with it.
func (m *monitor) checkVersion(ctx context.Context) error {
	version, err := m.pool.readVersion(ctx)
	if err != nil {
		return describeOpenError(m.cfg, err)
	}
	major, _, _ := strings.Cut(version, ".")
	if n, err := strconv.Atoi(major); err != nil || n < minMajorVersion {
		return incompatibleError{fmt.Errorf("redis at %s is version %q: gopush needs 7.0 or later; upgrade it, or choose a service with a newer version", strings.Join(m.cfg.Addresses, ", "), version)}
	}
	return m.checkScripts(ctx)
}

// tryReadOnly is called when a write at startup has failed with writeErr. It reports whether Redis
// still answers reads and contains data in gopush's format. If so, it marks the store as unhealthy,
// and the store can serve reads.
func (m *monitor) tryReadOnly(ctx context.Context, writeErr error) bool {
	if !isReply(writeErr) || m.loadFormat(ctx) != nil {
		return false
	}
	m.redis.setHealth(writeErr)
	m.cfg.Log.Error("redis takes no writes, stored pushes are refused", "err", writeErr)
	return true
}

// loadFormat is like readFormat, but writes nothing. It returns rueidis.Nil if the format entry is
// missing.
func (m *monitor) loadFormat(ctx context.Context) error {
	read := m.pool.B().Hmget().Key(m.keyspace.formatName()).Field("version", "created", "id", "evicted", "limit").Build()
	reply, err := m.pool.do(ctx, read)[0].ToMessage()
	if err != nil {
		return err
	}
	if fields, _ := reply.ToArray(); len(fields) > 0 && fields[0].IsNil() {
		return rueidis.Nil
	}
	return m.data.applyFormat(reply, m.topology.loadMasters().joinStates("unknown!"))
}
