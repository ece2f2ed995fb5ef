package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/channel"
	"gopush/internal/config"
	"gopush/internal/store/redis"
)

// The backoff between attempts to open the store starts at firstPause and doubles up to
// longestPause.
const (
	firstPause   = 100 * time.Millisecond
	longestPause = 2 * time.Second
	newsEvery    = 10 * time.Second // minimum interval between log lines about a changed error
)

// ErrIncompatible is returned by Open if gopush cannot use the Redis server at all, so that neither
// waiting nor a restart would help.
var ErrIncompatible = redis.ErrIncompatible

// opening opens the store and the hub. With a Redis store it keeps retrying, because many failures
// are temporary: Redis may be unreachable, loading its data, full or electing a master, or gopush's
// user may not exist yet.
type opening struct {
	cfg    *config.Config
	driver storeDriver
	now    func() time.Time
	owns   func(key string) bool // nil without a cluster; called only after the hub has started
	log    *slog.Logger

	process redis.Process // describes this node to other nodes that use the same Redis

	store fullStore    // valid after run has returned nil
	hub   *channel.Hub // valid after run has returned nil

	failure atomic.Pointer[error] // error of the last failed attempt, or nil
	logged  string                // last logged error; this field and at are owned by run
	at      time.Time
}

// run opens the store and the hub. It fails if ctx ends or an error is permanent, and then leaves
// nothing open.
func (o *opening) run(ctx context.Context) error {
	for wait := firstPause; ; wait = min(2*wait, longestPause) {
		err := o.try(ctx)
		switch {
		case err == nil:
			if o.logged != "" {
				o.log.Info("redis can be used")
			}
			return nil
		case o.driver.isServer && !errors.Is(err, ErrIncompatible) && ctx.Err() == nil:
			o.note(explain(ctx, err, o.cfg.RedisAddress))
			if pause(ctx, wait) == nil {
				continue
			}
		}
		if o.store != nil {
			o.store.Close()
		}
		return fmt.Errorf("open store: %w", err)
	}
}

// try makes one attempt. It reuses the store if an earlier attempt has opened it.
func (o *opening) try(ctx context.Context) (err error) {
	if o.store == nil {
		if o.store, err = o.driver.open(); err != nil {
			return err
		}
	}
	if s, ok := o.store.(sharedServer); ok { // a node that cannot write to the store cannot own keys
		if err := s.CheckWrites(ctx); err != nil {
			return err
		}
		if err := s.Enter(ctx, o.process); err != nil {
			return err
		}
	}
	hc := hubConfig(o.cfg, o.store, o.now, log(o.log, "channel"))
	hc.Owns = o.owns
	if o.hub, err = channel.Open(ctx, hc); err != nil {
		return fmt.Errorf("read mid limits: %w", err)
	}
	return nil
}

// note records the error of a failed attempt, and logs it if it has changed.
func (o *opening) note(err error) {
	o.failure.Store(&err)
	text, isOccupied := err.Error(), errors.Is(err, redis.ErrOccupied)
	switch {
	case text == o.logged || !isOccupied && time.Since(o.at) < newsEvery:
		return
	case isOccupied:
		o.log.Error("this node is not ready, and waits: nodes outside its cluster use the same redis.prefix", "err", err)
	default:
		o.log.Warn("redis cannot be used yet: this node is not ready, and tries again", "err", err)
	}
	o.logged, o.at = text, time.Now()
}

// reason returns an error that says what the node is waiting for.
func (o *opening) reason() error {
	if err := o.failure.Load(); err != nil {
		return *err
	}
	return fmt.Errorf("connecting to redis at %s", strings.Join(o.cfg.RedisAddress, ", "))
}

func hubConfig(cfg *config.Config, s fullStore, now func() time.Time, log *slog.Logger) channel.Config {
	return channel.Config{
		Store: s, Instant: s.Traits().Instant, Node: nodeName(cfg), Now: now, Log: log,
		MaxKeyBytes: int(cfg.MaxKeyBytes), MaxMessageBytes: int(cfg.MaxMessageBytes),
		MaxSubscribersPerKey: cfg.MaxSubscribersPerKey, MaxPatterns: cfg.MaxPatterns, StoreTimeout: time.Duration(cfg.StoreTimeout),
	}
}
