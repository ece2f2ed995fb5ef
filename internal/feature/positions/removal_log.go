package positions

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/itemlog"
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
	// removalsOverlap is how far a read reaches back before the previous read.
	removalsOverlap = 30 * time.Second
)

// removalLog passes removals through the store to the nodes that could not be asked. Such a node
// would otherwise write its waiting positions when it is back. A single node needs no log.
type removalLog struct {
	cfg      *Config
	apply    func(context.Context, removal) error
	follower *itemlog.Follower

	mu      sync.Mutex
	applied map[removal]bool // the removals that need not be applied when they are read
}

func newRemovalLog(cfg *Config, apply func(context.Context, removal) error) *removalLog {
	l := &removalLog{cfg: cfg, apply: apply, follower: itemlog.Follow(removalsOverlap, cfg.Now), applied: map[removal]bool{}}
	l.follower.SkipPast()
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
	if peers.IsSingle(l.cfg.Nodes) {
		return nil
	}
	if err := l.follower.CatchUp(ctx, removalsMaxAge, l.cfg.StoreTimeout, l.read); err != nil {
		return fmt.Errorf("read removals: %w", err)
	}
	return nil
}

// read is the itemlog.Reader of the removals.
func (l *removalLog) read(ctx context.Context, from, next time.Time) error {
	first := removalTimeName(from.UnixMicro())
	err := itemlog.Scan(ctx, l.cfg.Store, removalsSet, first, batchSize, func(it *store.Item) error {
		var r removal
		if json.Unmarshal([]byte(it.Name[min(len(first), len(it.Name)):]), &r) == nil && !l.isApplied(r) {
			if err := l.apply(ctx, r); err != nil {
				return err
			}
			l.markApplied(r)
		}
		// Keep the progress, so that a long absence does not make every read run out of time.
		l.follower.Advance(time.UnixMicro(min(r.Time, next.UnixMicro())))
		return nil
	})
	if err != nil {
		return err
	}
	l.follower.Advance(next) // The removals that are forgotten below must never be read again.
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.applied, func(r removal, _ bool) bool { return r.Time < max(from.UnixMicro(), next.UnixMicro()) })
	return nil
}
