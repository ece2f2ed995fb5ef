// Package readers warns when a change of settings lets more clients read stored messages. To notice
// such a change across a restart, it keeps the latest settings in the store, beside the messages.
//
// Settings "open" a key if they let clients read it who could not do so before. With the saved
// settings, CheckWasOpen also keeps a node that has lost its configuration from opening all keys.
package readers

import (
	"context"
	"log/slog"
	"time"

	"gopush/internal/store"
)

// stopDelay is how long a stopping node waits for the store to take its settings.
const stopDelay = 2 * time.Second

// Log logs the warnings of one node.
type Log struct {
	log     *slog.Logger
	items   store.Items
	initial Settings
	current Settings      // owned by the goroutine that reloads
	unsaved chan Settings // capacity 1; newer settings replace those that still wait
}

// NewLog creates the Log of a node that starts with the given settings.
func NewLog(initial Settings, items store.Items, log *slog.Logger) *Log {
	return &Log{log: log, items: items, initial: initial, current: initial, unsaved: make(chan Settings, 1)}
}

// Reload warns of the keys that the next settings open, and passes these settings to Run, which
// saves them. It does not wait for the store. Calls of Reload must not overlap.
func (r *Log) Reload(next Settings) {
	r.warn(r.current, next)
	r.current = next

	select {
	case <-r.unsaved: // The older settings need not be saved any more.
	default:
	}
	r.unsaved <- next // This does not block: the channel is empty, and has no other sender.
}

func (r *Log) warn(before, next Settings) {
	for _, o := range next.openings(before) {
		r.log.Warn("the settings have changed, and more clients can now read the stored messages of some keys", "prefix", o.Prefix, "readers", o.Readers)
	}
}

// Run compares the settings at the start with those in the store, and then saves each change.
func (r *Log) Run(ctx context.Context) {
	// Even a node that stops right after its start must save its settings, because the next node's
	// CheckWasOpen reads them. So storeCtx ends only stopDelay after ctx.
	storeCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stopWatching := context.AfterFunc(ctx, func() { time.AfterFunc(stopDelay, cancel) })
	defer stopWatching()

	saved := newSavedSettings(r.items)
	before, isFound, err := saved.load(storeCtx)
	if err != nil {
		r.logFailure(ctx, err)
	}
	if isFound {
		r.warn(before, r.initial)
	}

	next := r.initial
	for {
		if err := saved.save(storeCtx, next); err != nil {
			r.logFailure(ctx, err)
		}
		select {
		case <-ctx.Done():
			return
		case next = <-r.unsaved:
		}
	}
}

func (r *Log) logFailure(ctx context.Context, err error) {
	if ctx.Err() == nil {
		r.log.Info("the store does not keep the access settings, so a restart that opens keys may cause no warning", "err", err)
	}
}
