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
func (m *monitor) CheckWrites(ctx context.Context) error {
	err := m.readFormat(ctx)
	if err == nil && m.cfg.WaitReplicas > 0 {
		_, err = m.epochs.replicatedEpoch(ctx)
	}
	if err != nil {
		return describeOpenError(m.cfg, m.addMissingRights(ctx, err))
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
func (m *monitor) checkServer(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*probeTimeout)
	defer cancel()
	if err := m.checkVersion(ctx); err != nil {
		return err
	}
	m.topology.refreshMasters(ctx)
	if err := m.readFormat(ctx); err != nil && !m.tryReadOnly(ctx, err) {
		return describeOpenError(m.cfg, m.addMissingRights(ctx, err))
	}
	m.checkRights(ctx)
	m.wastesMemory = m.isCopyRefused(ctx) && !m.hasSmallStreamNodes(ctx)
	for addr, node := range m.pool.Nodes() {
		m.checkSettings(ctx, addr, node)
	}
	return nil
}

func (m *monitor) checkVersion(ctx context.Context) error {
	version, err := m.pool.readVersion(ctx)
	if err != nil {
		return describeOpenError(m.cfg, err)
	}
	major, _, _ := strings.Cut(version, ".")
	if n, err := strconv.Atoi(major); err != nil || n < minMajorVersion {
		return incompatibleError{fmt.Errorf("redis at %s is version %q: gopush needs 7.0 or later", strings.Join(m.cfg.Addresses, ", "), version)}
	}
	return nil
}

// tryReadOnly is called when a write at startup has failed with writeErr. It reports whether Redis
// still answers reads and contains data in gopush's format. If so, it marks the store as unhealthy,
// and the store can serve reads.
func (m *monitor) tryReadOnly(ctx context.Context, writeErr error) bool {
	if !isReply(writeErr) {
		return false
	}
	reply, err := m.pool.do(ctx, m.pool.B().Hmget().Key(m.keyspace.formatName()).Field("version", "created", "id", "evicted", "limit").Build())[0].ToMessage()
	if err != nil || m.data.applyFormat(reply, m.topology.loadMasters().joinStates("unknown!")) != nil {
		return false
	}
	m.redis.setHealth(writeErr)
	m.cfg.Log.Error("redis takes no writes, stored pushes are refused", "err", writeErr)
	return true
}

// checkSettings logs a message if the server's persistence settings allow it to lose acknowledged
// messages. If the server refuses CONFIG GET, it logs a general hint instead.
func (m *monitor) checkSettings(ctx context.Context, addr string, node rueidis.Client) {
	get := node.B().ConfigGet().Parameter("appendonly", "appendfsync", "no-appendfsync-on-rewrite").Build()
	settings, err := node.Do(ctx, get).AsStrMap()
	if err != nil {
		m.cfg.Log.Info("redis does not show its settings: make sure that it has its log on disk", "address", addr, "err", err)
		return
	}
	switch {
	case settings["appendonly"] != "yes":
		m.cfg.Log.Warn("redis loses acknowledged messages when it stops: set its appendonly to yes", "address", addr)
	case settings["appendfsync"] != "always":
		m.cfg.Log.Info("redis may lose acknowledged messages of the last second at a power failure: appendfsync always would not",
			"address", addr, "appendfsync", settings["appendfsync"])
	case settings["no-appendfsync-on-rewrite"] == "yes":
		m.cfg.Log.Warn("redis may lose acknowledged messages at a power failure while it rewrites its file: set its no-appendfsync-on-rewrite to no",
			"address", addr)
	}
}
