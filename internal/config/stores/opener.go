package stores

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
	"gopush/internal/store"
)

// The backoff between attempts to open the store starts at minRetryDelay and doubles up to
// maxRetryDelay.
const (
	minRetryDelay    = 100 * time.Millisecond
	maxRetryDelay    = 2 * time.Second
	errorLogInterval = 10 * time.Second // minimum interval between log lines about a changed error
)

// Opener opens the store of a node. With a shared store it keeps retrying, because many failures
// are temporary: the server may be unreachable, loading its data, full or electing a master, or
// gopush's user may not exist yet.
type Opener struct {
	Driver Driver
	// Prepare is the last step of each attempt. Its errors are treated like those of the store.
	Prepare func(context.Context, store.Backend) error
	Log     *slog.Logger

	Store store.Backend // valid after Run has returned nil

	lastErr    atomic.Pointer[error] // error of the last failed attempt, or nil
	loggedText string                // last logged error; only Run uses this field
	logs       pace.Throttle
}

// Run opens and prepares the store. It fails if ctx ends or an error is permanent, and then leaves
// nothing open.
func (o *Opener) Run(ctx context.Context) error {
	for retries := 0; ; retries++ {
		err := o.tryOpen(ctx)
		switch {
		case err == nil:
			if o.loggedText != "" {
				o.Log.Info(o.Driver.Server.name + " can be used")
			}
			return nil
		case o.Driver.Server != nil && !errors.Is(err, store.ErrIncompatible) && ctx.Err() == nil:
			o.recordFailure(o.Driver.Server.addHint(ctx, err))
			if sleep.For(ctx, pace.Backoff(minRetryDelay, maxRetryDelay, retries)) == nil {
				continue
			}
		}
		if o.Store != nil {
			o.Store.Close()
		}
		return fmt.Errorf("open store: %w", err)
	}
}

// tryOpen makes one attempt to open and prepare the store. It reuses the store if an earlier
// attempt has opened it.
func (o *Opener) tryOpen(ctx context.Context) error {
	if o.Store == nil {
		s, err := o.Driver.open()
		if err != nil {
			return err
		}
		o.Store = s
	}
	// A node that cannot write to the store cannot own keys.
	shared, isShared := o.Store.(store.Shared)
	if isShared {
		if err := shared.CheckWrites(ctx); err != nil {
			return err
		}
	}
	if err := checkNoUnfinishedCopy(ctx, o.Store); err != nil {
		return err
	}
	if !isShared {
		return o.Prepare(ctx, o.Store)
	}

	node := o.Driver.Server.node
	if err := node.CheckStore(ctx, shared); err != nil {
		return err
	}
	if err := o.Prepare(ctx, o.Store); err != nil {
		return err
	}
	// Only a node that can start claims the store, or it would lock out the store's real owner.
	if err := node.Admit(ctx, shared); errors.Is(err, store.ErrIncompatible) {
		return err
	}
	return nil // After any other error, fingerprints.Run saves the fingerprints.
}

// recordFailure records the error of a failed attempt, and logs it if it has changed.
func (o *Opener) recordFailure(err error) {
	o.lastErr.Store(&err)
	text, isOccupied := err.Error(), errors.Is(err, store.ErrOccupied)
	switch {
	case text == o.loggedText || !o.logs.Allow(errorLogInterval) && !isOccupied:
		return
	case isOccupied:
		o.Log.Error("this node is not ready, and waits: nodes outside its cluster use the same "+o.Driver.Server.namespace, "err", err)
	default:
		o.Log.Warn(o.Driver.Server.name+" cannot be used yet: this node is not ready, and tries again", "err", err)
	}
	o.loggedText = text
}

// WaitReason returns an error that says what the node is waiting for.
func (o *Opener) WaitReason() error {
	if err := o.lastErr.Load(); err != nil {
		return *err
	}
	return fmt.Errorf("connecting to %s at %s", o.Driver.Server.name, strings.Join(o.Driver.Server.addresses, ", "))
}
