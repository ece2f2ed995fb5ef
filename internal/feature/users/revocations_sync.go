package users

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemlog"
	"gopush/internal/store/timed"
)

// The name of a revocation's item contains its time. The item appears in the store after that time
// if its write was slow, or if the clocks of the nodes differ. So each read must overlap the
// previous one. To avoid reading each revocation many times, most reads have a short overlap. A
// node makes a read with a long overlap:
//
//   - if the last long read found nothing, and so was cheap, or if longReadPause has passed;
//   - when another node could not notify all nodes of a revocation, and has stored a reminder;
//   - before it begins to serve clients, because nobody had to notify it until then.
const (
	shortOverlap  = time.Second // how far a short read reaches back
	syncOverlap   = time.Minute // how far a long read reaches back
	longReadPause = 20 * time.Second

	// Once in fullSyncInterval, a node looks for revocations that even the long reads have missed.
	fullSyncInterval = 10 * time.Minute
	fullSyncOverlap  = time.Hour

	// reminderName is the name of the reminder in revokedSet. It sorts last, so that every read
	// finds it. It is too short for a revocation, so it cannot be taken for one.
	reminderName = "\xff"
)

// readState decides how far back the next read reaches.
type readState struct {
	needsLong atomic.Bool
	needsAll  atomic.Bool // a node has written old revocations back
	isLoaded  atomic.Bool // the first read has succeeded

	// readNewest owns these fields.
	longFrom time.Time  // where the next long read begins
	last     readResult // of the last long read

	surplus int // the items that the store had in excess of this node; owned by syncAll
}

type readResult struct {
	hasRevocations bool
	reminder       string // the value of the reminder, if there is one
}

// maxAge is the age at which this node's copy counts as outdated, for example after a freeze.
const maxAge = 3 * syncInterval

// syncIfOutdated is like sync, but does nothing if the copy is recent.
func (rs *revocations) syncIfOutdated(ctx context.Context) error {
	if !rs.cfg.IsShared {
		return nil
	}
	return rs.follower.CatchUp(ctx, maxAge, rs.cfg.StoreTimeout, rs.readNewest)
}

// load brings the copy up to date. It keeps trying while a shared store does not answer.
func (rs *revocations) load(ctx context.Context) error {
	for {
		err := rs.sync(ctx)
		isTemporary := errors.Is(err, message.ErrUnavailable) || errors.Is(err, message.ErrUnknown) || errors.Is(err, context.DeadlineExceeded)
		if err == nil || !rs.cfg.IsShared || !isTemporary {
			return err
		}
		if sleep.For(ctx, syncInterval) != nil {
			return ctx.Err()
		}
	}
}

// sync makes one attempt to bring the copy up to date, and logs if it fails.
func (rs *revocations) sync(ctx context.Context) error { return rs.follower.Sync(ctx, rs.readNewest) }

// readNewest is the itemlog.Reader of the revocations.
func (rs *revocations) readNewest(ctx context.Context, from, next time.Time) (err error) {
	defer func() { rs.failures.report(ctx, err) }()
	state := &rs.reads
	isPaused := state.last.hasRevocations && next.Sub(state.longFrom).Abs() < longReadPause
	needsLong := state.needsLong.Swap(false)
	reminder := state.last.reminder
	if isPaused && !needsLong {
		result, err := rs.readFrom(ctx, from.Add(syncOverlap-shortOverlap))
		if err != nil || result.reminder == reminder {
			return err
		}
		reminder = result.reminder
	}
	result, err := rs.readFrom(ctx, state.longFrom)
	if err != nil {
		state.needsLong.Store(true)
		return err
	}
	if result.reminder != reminder {
		// The reminder may concern a page that was read before the revocation was stored.
		state.needsLong.Store(true)
	}
	if result.reminder != state.last.reminder && strings.HasPrefix(result.reminder, restoredPrefix) {
		state.needsAll.Store(true)
	}
	state.last, state.longFrom = result, next
	state.isLoaded.Store(true)
	return nil
}

// remindNodes makes the next read of every node a long one.
func (rs *revocations) remindNodes(ctx context.Context) error {
	if err := rs.items().PutItems(store.WithReserve(ctx), []store.Item{rs.newReminder("")}); err != nil {
		return fmt.Errorf("tell the unreachable nodes of the revocation: %w", err)
	}
	return nil
}

// newReminder returns a reminder whose value is unique, and begins with prefix.
func (rs *revocations) newReminder(prefix string) store.Item {
	return store.Item{Set: revokedSet, Name: reminderName, Value: []byte(prefix + rand.Text()), Expires: rs.cfg.Now().Add(2 * syncOverlap)}
}

// syncAll forgets the revocations that have ended, and reads the recent ones again. It reads all
// revocations only if the store has gained some that this node lacks, as after a restore. It does
// not delay sync.
func (rs *revocations) syncAll(ctx context.Context) error {
	now := rs.cfg.Now()
	stored, countErr := rs.items().CountItems(ctx, revokedSet)
	if _, err := rs.readFrom(ctx, now.Add(-fullSyncOverlap)); err != nil {
		return err
	}
	known := rs.forgetExpired(now.Unix())
	if countErr != nil || stored-known > rs.reads.surplus {
		if _, err := rs.readFrom(ctx, time.Time{}); err != nil {
			return err
		}
		known = rs.forgetExpired(now.Unix())
	}
	// A surplus remains if the previous revocation of a user could not be deleted.
	rs.reads.surplus = max(stored-known, 0)
	return rs.makeRoom(ctx) // Other nodes may have made room only in the store and for themselves.
}

// takeFound returns the revocations that sync has added since the previous call.
func (rs *revocations) takeFound() (found []revocation) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	found, rs.found = rs.found, nil
	return found
}

// readFrom adds the revocations whose cutoff is not before the second of the given time.
func (rs *revocations) readFrom(ctx context.Context, from time.Time) (result readResult, err error) {
	err = itemlog.Scan(ctx, rs.items(), revokedSet, secondName(from.Unix()), itemsPerCall, func(it *store.Item) error {
		if it.Name == reminderName {
			result.reminder = string(it.Value)
			return nil
		}
		result.hasRevocations = true
		// During the first read, the node has no connections to close.
		if r, ok := revocationOf(it); ok && rs.add(r) && rs.reads.isLoaded.Load() {
			rs.mu.Lock()
			defer rs.mu.Unlock()
			rs.found = append(rs.found, r)
		}
		return nil
	})
	return result, err
}

func (rs *revocations) items() store.Items { return timed.Items(rs.cfg.Store, rs.cfg.StoreTimeout) }
