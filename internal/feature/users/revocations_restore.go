package users

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/internal/store"
)

// A shared store can lose its latest writes. The running nodes still refuse the revoked tokens, but
// a node that starts later would accept them. So after a loss, each node writes the revocations
// back that the store lacks.

const (
	// maxRecent limits the revocations that a node can write back. The table has only hashes of the
	// users, and their IDs need twice its memory again. A loss takes the newest revocations first.
	maxRecent = 100_000

	// restoredPrefix begins the value of a reminder after which nodes must read all revocations,
	// because old ones have been written back.
	restoredPrefix = "restored:"
)

// remember notes the user of a new revocation, for restore. The caller holds rs.mu.
func (rs *revocations) remember(user string) {
	if !rs.cfg.IsShared {
		return
	}
	if len(rs.recent) == maxRecent {
		rs.recent = rs.recent[1:]
	}
	rs.recent = append(rs.recent, strings.Clone(user))
}

// restoreAfterLoss writes the revocations back if the store has lost data since the last successful
// call. It does no I/O otherwise.
func (rs *revocations) restoreAfterLoss(ctx context.Context) error {
	created := store.Created(rs.cfg.Store)
	if created == rs.storeCreated {
		return nil
	}
	rs.mu.RLock()
	users := slices.Clone(rs.recent)
	rs.mu.RUnlock()

	slices.Reverse(users) // The newest are the most likely to be lost, and the node may stop soon.
	for part := range slices.Chunk(users, itemsPerCall) {
		if err := rs.restore(ctx, part); err != nil {
			return fmt.Errorf("write the revocations back: %w", err)
		}
	}
	rs.storeCreated = created
	return nil
}

// restore writes the revocations of the given users, unless the store has them.
func (rs *revocations) restore(ctx context.Context, users []string) error {
	var known []revocation
	var names []string
	now := rs.cfg.Now().Unix()
	for _, user := range users {
		if t, ok := rs.get(user); ok && now < t.end() {
			known, names = append(known, revocation{user, t}), append(names, secondName(t.Cutoff)+user)
		}
	}
	if len(known) == 0 {
		return nil
	}
	stored, err := rs.items().GetItems(ctx, revokedSet, names)
	if err != nil {
		return err
	}

	var lost []store.Item
	for i, r := range known {
		if stored[i] != nil && stored[i].Version >= r.Made {
			continue
		}
		lost = append(lost, r.item())
		if r.hasReturned {
			lost = append(lost, store.Item{Set: returnedSet, Name: r.User, Version: r.version(), Expires: time.Unix(r.end(), 0)})
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return rs.items().PutItems(store.WithReserve(ctx), append(lost, rs.newReminder(restoredPrefix)))
}

// readRestored reads all revocations if a node has written some back. This node lacks them if it
// has started since the loss. Like syncAll, readRestored does not delay sync.
func (rs *revocations) readRestored(ctx context.Context) {
	if !rs.reads.needsAll.Swap(false) {
		return
	}
	if _, err := rs.readFrom(ctx, time.Time{}); err != nil {
		rs.reads.needsAll.Store(true)
	}
}
