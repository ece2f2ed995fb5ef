package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/base/sleep"
	"gopush/internal/channel"
	"gopush/internal/config"
	"gopush/internal/store"
)

// The backoff between attempts to open the store starts at minRetryDelay and doubles up to
// maxRetryDelay.
const (
	minRetryDelay    = 100 * time.Millisecond
	maxRetryDelay    = 2 * time.Second
	errorLogInterval = 10 * time.Second // minimum interval between log lines about a changed error
)

// ErrIncompatible is returned by Open if gopush cannot use the store's server at all, so that
// neither waiting nor a restart would help.
var ErrIncompatible = store.ErrIncompatible

// storeOpener opens the store and the hub. With a shared store it keeps retrying, because many
// failures are temporary: the server may be unreachable, loading its data, full or electing a
// master, or gopush's user may not exist yet.
type storeOpener struct {
	cfg         *config.Config
	driver      storeDriver
	now         func() time.Time
	owns        func(key string) bool // nil without a cluster; called only after the hub has started
	hasOldNodes func() bool           // like owns
	maxStored   func(key string) int
	log         *slog.Logger

	process store.Process // describes this node to other nodes that use the same store

	store store.Backend // valid after run has returned nil
	hub   *channel.Hub  // valid after run has returned nil

	lastErr    atomic.Pointer[error] // error of the last failed attempt, or nil
	loggedText string                // last logged error; only run uses this field
	logs       pace.Throttle
}

// run opens the store and the hub. It fails if ctx ends or an error is permanent, and then leaves
// nothing open.
func (o *storeOpener) run(ctx context.Context) error {
	for retries := 0; ; retries++ {
		err := o.tryOpen(ctx)
		switch {
		case err == nil:
			if o.loggedText != "" {
				o.log.Info(o.driver.server.name + " can be used")
			}
			return nil
		case o.driver.server != nil && !errors.Is(err, ErrIncompatible) && ctx.Err() == nil:
			o.recordFailure(o.driver.server.addHint(ctx, err))
			if sleep.For(ctx, pace.Backoff(minRetryDelay, maxRetryDelay, retries)) == nil {
				continue
			}
		}
		if o.store != nil {
			o.store.Close()
		}
		return fmt.Errorf("open store: %w", err)
	}
}

// tryOpen makes one attempt to open the store and the hub. It reuses the store if an earlier
// attempt has opened it.
func (o *storeOpener) tryOpen(ctx context.Context) (err error) {
	if o.store == nil {
		if o.store, err = o.driver.open(); err != nil {
			return err
		}
	}
	s, isShared := o.store.(store.Server)
	if isShared { // a node that cannot write to the store cannot own keys
		if err := s.CheckWrites(ctx); err != nil {
			return err
		}
	}
	if err := checkNoUnfinishedCopy(ctx, o.store); err != nil {
		return err
	}
	if isShared {
		o.process.Address = replaceWildcard(o.process.Address, o.store)
		if err := s.Enter(ctx, o.process); err != nil {
			return err
		}
	}
	hc := hubConfig(o.cfg, o.store, o.now, partLogger(o.log, "channel"))
	hc.Owns, hc.HasOldNodes, hc.MaxStored = o.owns, o.hasOldNodes, o.maxStored
	if o.hub, err = channel.Open(ctx, hc); err != nil {
		return fmt.Errorf("read mid limits: %w", err)
	}
	return nil
}

// recordFailure records the error of a failed attempt, and logs it if it has changed.
func (o *storeOpener) recordFailure(err error) {
	o.lastErr.Store(&err)
	text, isOccupied := err.Error(), errors.Is(err, store.ErrOccupied)
	switch {
	case text == o.loggedText || !o.logs.Allow(errorLogInterval) && !isOccupied:
		return
	case isOccupied:
		o.log.Error("this node is not ready, and waits: nodes outside its cluster use the same "+o.driver.server.namespace, "err", err)
	default:
		o.log.Warn(o.driver.server.name+" cannot be used yet: this node is not ready, and tries again", "err", err)
	}
	o.loggedText = text
}

// waitReason returns an error that says what the node is waiting for.
func (o *storeOpener) waitReason() error {
	if err := o.lastErr.Load(); err != nil {
		return *err
	}
	return fmt.Errorf("connecting to %s at %s", o.driver.server.name, strings.Join(o.driver.server.addresses, ", "))
}

func hubConfig(cfg *config.Config, s store.Backend, now func() time.Time, log *slog.Logger) channel.Config {
	return channel.Config{
		Store: s, Instant: s.Traits().Instant, Node: nodeName(cfg), Now: now, Log: log, ReservedKey: reservedKey(cfg),
		MaxKeyBytes: int(cfg.MaxKeyBytes), MaxMessageBytes: int(cfg.MaxMessageBytes),
		MaxSubscribersPerKey: cfg.MaxSubscribersPerKey, MaxPatterns: cfg.MaxPatterns, StoreTimeout: time.Duration(cfg.StoreTimeout),
	}
}
