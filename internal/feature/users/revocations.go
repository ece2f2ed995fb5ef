package users

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/promise"
	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store"
	"gopush/internal/store/itemlog"
	"gopush/internal/store/timed"
)

const (
	// revokedSet has an item for each revocation. The item's name is terms.Cutoff in
	// big-endian byte order, followed by the user. So the names sort by time, and the newest
	// revocations can be listed without the older ones.
	revokedSet = "users:revoked"

	// maxRevocations limits the users with a revocation, because every node keeps them all in memory.
	// At the limit, revocations for further users are refused.
	maxRevocations = 1_000_000

	// syncOverlap is how far a read reaches back before the previous read.
	syncOverlap = time.Minute
	// fullSyncInterval is how often all revocations are read, in case syncOverlap was not enough.
	fullSyncInterval = 10 * time.Minute

	itemsPerCall = 1000 // the most items that one call of the store lists or writes
)

// ErrTooManyRevocations means that no further user can be revoked until some revocations expire.
var ErrTooManyRevocations = fmt.Errorf("the tokens of %d users are revoked, which is the limit; lowering revocations_keep and positions_keep makes future revocations expire sooner", maxRevocations)

// revocations is this node's copy of the revocations in the store.
type revocations struct {
	cfg      *Config
	failures failures
	follower *itemlog.Follower

	mu     sync.RWMutex
	byUser map[string]terms // the latest revocation of each user
	found  []revocation     // those that sync has added since the last call of takeFound
}

func newRevocations(cfg *Config) *revocations {
	return &revocations{
		cfg: cfg, byUser: map[string]terms{}, follower: itemlog.Follow(syncOverlap, cfg.Now),
		failures: failures{log: cfg.Log, failed: "revocations of users cannot be read from the store", recovered: "revocations of users are read again"},
	}
}

func (rs *revocations) get(user string) (terms, bool) {
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	period, ok := rs.byUser[user]
	return period, ok
}

func (rs *revocations) count() int {
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	return len(rs.byUser)
}

// covers reports whether a token that was issued to user at the given Unix second is revoked.
func (rs *revocations) covers(user string, issuedAt int64) bool {
	t, ok := rs.get(user)
	return ok && t.includes(issuedAt) && rs.cfg.Now().Unix() < t.Expires && promise.Bans.IsKept()
}

// isErased reports whether user was erased, and has not returned as far as this node knows.
func (rs *revocations) isErased(user string) bool {
	t, _ := rs.get(user)
	return t.IsErasure && !t.hasReturned
}

// add adds r to this node's copy of the revocations. It does nothing and returns false if the user
// already has the same revocation or a later one.
func (rs *revocations) add(r revocation) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	known := rs.byUser[r.User]
	if !r.isAfter(&known) {
		return false
	}
	r.inherit(&known)
	rs.byUser[r.User] = r.terms
	if rs.cfg.Removals != nil {
		rs.cfg.Removals.Add(grant.Removal{User: r.User})
	}
	return true
}

// markReturned notes that user has returned after the revocation with the given version. It does
// nothing if the user has a later revocation.
func (rs *revocations) markReturned(user string, version int64) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if t, ok := rs.byUser[user]; ok && t.version() == version {
		t.hasReturned = true
		rs.byUser[user] = t
	}
}

// create completes r so that it covers the tokens that are issued up to the end of the current
// second, and stores it. It does not add the revocation to rs.byUser.
func (rs *revocations) create(ctx context.Context, r revocation) (revocation, error) {
	previous, hasPrevious := rs.get(r.User)
	if !hasPrevious && rs.count() >= maxRevocations {
		return revocation{}, ErrTooManyRevocations
	}
	now := rs.cfg.Now()
	r.Cutoff, r.Made = max(now.Unix()+1, previous.Cutoff), max(now.UnixMilli(), previous.version()+1)
	r.inherit(&previous)
	r.Expires = slices.Max(append([]int64{r.Cutoff}, r.Ahead...)) + int64(rs.cfg.RevocationsKeep()/time.Second)
	ctx, cancel := context.WithTimeout(ctx, rs.cfg.StoreTimeout)
	defer cancel()
	if err := rs.cfg.Store.PutItems(store.WithReserve(ctx), []store.Item{r.item()}); err != nil {
		return revocation{}, fmt.Errorf("store the revocation: %w", err)
	}
	if hasPrevious && previous.Cutoff < r.Cutoff {
		// Delete the user's previous revocation. If this fails, it does no harm until it expires.
		_ = rs.cfg.Store.DeleteItems(ctx, []store.Item{revocation{r.User, previous}.item()})
	}
	return r, nil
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
func (rs *revocations) readNewest(ctx context.Context, from, _ time.Time) error {
	err := rs.readFrom(ctx, secondName(from.Unix()))
	rs.failures.report(ctx, err)
	return err
}

// syncAll reads all revocations, and forgets those that have ended. It does not delay sync.
func (rs *revocations) syncAll(ctx context.Context) error {
	rs.forgetExpired(rs.cfg.Now().Unix())
	return rs.readFrom(ctx, "")
}

// takeFound returns the revocations that sync has added since the previous call.
func (rs *revocations) takeFound() (found []revocation) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	found, rs.found = rs.found, nil
	return found
}

// readFrom adds the revocations whose items have at least the given name.
func (rs *revocations) readFrom(ctx context.Context, from string) error {
	return itemlog.Scan(ctx, timed.Items(rs.cfg.Store, rs.cfg.StoreTimeout), revokedSet, from, itemsPerCall, func(it *store.Item) error {
		if r, ok := revocationOf(it); ok && rs.add(r) {
			rs.mu.Lock()
			defer rs.mu.Unlock()
			rs.found = append(rs.found, r)
		}
		return nil
	})
}

func (rs *revocations) forgetExpired(now int64) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	maps.DeleteFunc(rs.byUser, func(_ string, period terms) bool { return period.end() <= now })
}
