package users

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/promise"
	"gopush/internal/message/grant"
	"gopush/internal/store"
	"gopush/internal/store/itemlog"
)

const (
	// revokedSet has an item for each revocation. The item's name is terms.Cutoff in
	// big-endian byte order, followed by the user. So the names sort by time, and the newest
	// revocations can be listed without the older ones.
	revokedSet = "users:revoked"

	// maxRevocations limits the users whose tokens are refused, and so the rate at which the memory
	// of every node grows. A revocation that only silences wake-ups does not count.
	maxRevocations = 1_000_000

	itemsPerCall = 1000 // the most items that one call of the store lists or writes
)

// ErrTooManyRevocations means that no further user can be revoked until some revocations expire.
var ErrTooManyRevocations = fmt.Errorf("the tokens of %d users are revoked, which is the limit; lowering revocations_keep lets the oldest revocations make room", maxRevocations)

// revocations is this node's copy of the revocations in the store.
type revocations struct {
	cfg      *Config
	failures failures
	follower *itemlog.Follower
	reads    readState
	limit    int // maxRevocations, except in tests
	// storeCreated is store.Created as of the last write-back; owned by restoreAfterLoss.
	storeCreated int64

	hasHashes  atomic.Bool // byUser has had a result of hashUser
	makingRoom sync.Mutex

	mu     sync.RWMutex
	byUser *table       // the latest revocation of each user
	found  []revocation // those that sync has added since the last call of takeFound
	recent []string     // the users of the newest revocations, oldest first; see maxRecent
	// refusing is the number of users whose tokens are refused beyond the Unix second countedAt.
	refusing  int
	countedAt int64
	floor     int64 // revocations with a lower cutoff refuse no tokens; see makeRoom
}

func newRevocations(cfg *Config) *revocations {
	return &revocations{
		cfg: cfg, limit: maxRevocations, byUser: newTable(), countedAt: cfg.Now().Unix(),
		storeCreated: store.Created(cfg.Store),
		follower:     itemlog.Follow(syncOverlap, cfg.Now),
		failures:     failures{log: cfg.Log, failed: "revocations of users cannot be read from the store", recovered: "revocations of users are read again"},
	}
}

func (rs *revocations) get(user string) (terms, bool) {
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	t, ok := rs.byUser.get(user)
	return rs.applyFloor(t), ok
}

// count returns the number of revocations that count towards the limit.
func (rs *revocations) count() int {
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	return rs.refusing
}

// covers reports whether a token that was issued to user at the given Unix second is revoked.
func (rs *revocations) covers(user string, issuedAt int64) bool {
	return rs.refuses(user, issuedAt) || rs.hasHashes.Load() && rs.refuses(hashUser(user), issuedAt)
}

// refuses is like covers, but looks only at the revocation that is kept under the given name.
func (rs *revocations) refuses(user string, issuedAt int64) bool {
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
	known, _ := rs.byUser.get(r.User)
	if !r.isAfter(&known) {
		return false
	}
	if strings.HasPrefix(r.User, hashPrefix) {
		rs.hasHashes.Store(true)
	}
	r.inherit(&known)
	rs.byUser.set(r.User, r.terms)
	rs.remember(r.User)
	rs.refusing += rs.countOf(&r.terms) - rs.countOf(&known)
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
	if t, ok := rs.byUser.get(user); ok && t.version() == version {
		t.hasReturned = true
		rs.byUser.set(user, t)
	}
}

// create completes r so that it covers the tokens that are issued up to the end of the current
// second, and stores it. It only raises r.Expires, and does not add the revocation to rs.byUser.
func (rs *revocations) create(ctx context.Context, r revocation) (revocation, error) {
	if err := rs.makeRoom(ctx); err != nil {
		return revocation{}, err
	}
	previous, hasPrevious := rs.get(r.User)
	now := rs.cfg.Now()
	if previous.Expires <= now.Unix() && rs.count() >= rs.limit {
		return revocation{}, ErrTooManyRevocations
	}
	r.Cutoff, r.Made = max(now.Unix()+1, previous.Cutoff), max(now.UnixMilli(), previous.version()+1)
	r.inherit(&previous)
	r.Expires = max(r.Expires, slices.Max(append([]int64{r.Cutoff}, r.Ahead...))+int64(rs.cfg.RevocationsKeep()/time.Second))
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

// forgetExpired removes the revocations that have ended, and returns the number of the others.
func (rs *revocations) forgetExpired(now int64) int {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.refusing, rs.countedAt = 0, now
	rs.byUser.deleteFunc(func(t terms) bool {
		t = rs.applyFloor(t)
		rs.refusing += rs.countOf(&t)
		return t.end() <= now
	})
	rs.recent = slices.DeleteFunc(rs.recent, func(user string) bool {
		_, isKept := rs.byUser.get(user)
		return !isKept
	})
	return rs.byUser.length
}

// countOf returns 1 if t counts towards the limit, and otherwise 0. The caller holds rs.mu.
func (rs *revocations) countOf(t *terms) int {
	if rs.applyFloor(*t).Expires > rs.countedAt {
		return 1
	}
	return 0
}
