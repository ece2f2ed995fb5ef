package receipts

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/peers"
	"gopush/internal/store"
)

const (
	// removalsSet has an item for each recent removal. Its name begins with removal.Time.
	removalsSet = "receipts:removals"
	// removalsKeep is the longest absence after which a node still learns of all removals.
	removalsKeep = 24 * time.Hour
	// removalsMaxAge is the age of the last read at which a node reads the log again before it writes
	// a position. The other nodes wait for a node at least that long before they stop asking it.
	removalsMaxAge = time.Second
	// removalsInterval is how often a node reads the log even if it has nothing to write.
	removalsInterval = 30 * time.Second
	// removalsOverlap is how far a read reaches back before the previous read. It allows for slow
	// writes, and for differences between the clocks of the nodes.
	removalsOverlap = 30 * time.Second
)

// removalLog passes removals through the store to the nodes that could not be asked. Such a node
// would otherwise write its waiting positions when it is back. A single node needs no log.
type removalLog struct {
	cfg   *Config
	apply func(context.Context, removal) error

	reading chan struct{}             // capacity 1; full during a read
	from    int64                     // the removal.Time at which the next read begins; owned by the reader
	readAt  atomic.Pointer[time.Time] // when the last successful read began, by the real clock

	mu      sync.Mutex
	applied map[removal]bool // the removals that need not be applied when they are read
}

func newRemovalLog(cfg *Config, apply func(context.Context, removal) error) *removalLog {
	l := &removalLog{cfg: cfg, apply: apply, reading: make(chan struct{}, 1), from: cfg.Now().UnixMicro(), applied: map[removal]bool{}}
	l.readAt.Store(new(time.Now()))
	return l
}

func removalTimeName(micro int64) string { return fmt.Sprintf("%016x", micro) }

func (l *removalLog) append(ctx context.Context, r removal) error {
	if peers.IsSingle(l.cfg.Nodes) {
		return nil
	}
	text, _ := json.Marshal(r) // Strings and numbers can always be encoded.
	item := store.Item{Set: removalsSet, Name: removalTimeName(r.Time) + string(text), Expires: l.cfg.Now().Add(removalsKeep)}
	if err := l.cfg.Store.PutItems(ctx, []store.Item{item}); err != nil {
		return fmt.Errorf("log the removal: %w", err)
	}
	return nil
}

func (l *removalLog) markApplied(r removal) {
	if !peers.IsSingle(l.cfg.Nodes) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.applied[r] = true
	}
}

func (l *removalLog) isApplied(r removal) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.applied[r]
}

// run reads the log regularly until ctx ends, so that no read has to reach far back.
func (l *removalLog) run(ctx context.Context) {
	for range sleep.Ticks(ctx, removalsInterval) {
		_ = l.catchUp(ctx) // The writer reports if the store fails.
	}
}

// catchUp applies the new removals in the log, unless the last read is younger than removalsMaxAge.
func (l *removalLog) catchUp(ctx context.Context) error {
	if err := l.readIfOld(ctx); err != nil {
		return err
	}
	// If the node was frozen during that read, its result is already too old. There is no third
	// read, because a store that is always slow must not keep positions from being written.
	return l.readIfOld(ctx)
}

// readIfOld reads the log, unless a successful read began at most removalsMaxAge before the call.
func (l *removalLog) readIfOld(ctx context.Context) error {
	oldest := time.Now().Add(-removalsMaxAge)
	isYoung := func() bool { return l.readAt.Load().After(oldest) }
	if peers.IsSingle(l.cfg.Nodes) || isYoung() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, l.cfg.StoreTimeout)
	defer cancel()
	select {
	case l.reading <- struct{}{}:
		defer func() { <-l.reading }()
	case <-ctx.Done():
		return fmt.Errorf("read removals: %w", ctx.Err())
	}
	if isYoung() {
		return nil
	}
	began, next := time.Now(), l.cfg.Now().Add(-removalsOverlap).UnixMicro()
	if err := l.read(ctx); err != nil {
		return fmt.Errorf("read removals: %w", err)
	}
	l.readAt.Store(&began)
	l.from = max(l.from, next)
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.applied, func(r removal, _ bool) bool { return r.Time < l.from })
	return nil
}

func (l *removalLog) read(ctx context.Context) error {
	timeBytes, settled := len(removalTimeName(0)), l.cfg.Now().Add(-removalsOverlap).UnixMicro()
	for from := removalTimeName(l.from); ; {
		items, err := l.cfg.Store.ListItems(ctx, removalsSet, from, "", batchSize)
		if err != nil {
			return err
		}
		for i := range items {
			name := items[i].Name
			var r removal
			if json.Unmarshal([]byte(name[min(timeBytes, len(name)):]), &r) == nil && !l.isApplied(r) {
				if err := l.apply(ctx, r); err != nil {
					return err
				}
				l.markApplied(r)
			}
			// Keep the progress, so that a long absence does not make every read run out of time.
			from, l.from = store.NameAfter(name), max(l.from, min(r.Time, settled))
		}
		if len(items) < batchSize {
			return nil
		}
	}
}
