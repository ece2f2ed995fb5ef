package postgres

import (
	"context"
	"fmt"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// sharedWrites combines the small writes that each client makes for itself, for example when a
// broadcast wakes all consumer groups of a key. A write usually has a transaction of its own, and
// shares one only while several writes of its kind are already in progress.
type sharedWrites struct {
	deliveries store.Combiner[message.GroupRead, message.GroupResult]
	acks       store.Combiner[ack, int]
	creations  store.Combiner[store.Item, creation]

	keyDeletions     store.Combiner[string, deletedKey]
	versionDeletions store.Combiner[versionDeletion, deletedVersions]
	tokenDeletions   store.Combiner[string, int]
}

func (w *sharedWrites) init(s *Store) {
	w.deliveries.Call, w.deliveries.Timeout = s.deliverShared, pg.DefaultTimeout
	w.acks.Call, w.acks.Timeout = s.ackShared, pg.DefaultTimeout
	w.creations.Call, w.creations.Timeout = s.createItems, pg.DefaultTimeout
	initCombiner(&w.keyDeletions, s.deleteShared)
	initCombiner(&w.versionDeletions, s.deleteVersionsShared)
	initCombiner(&w.tokenDeletions, s.deleteAllTokens)
}

// writeShared is like c.Do for a write. If ctx ends during the call, the error is ErrUnknown,
// because the transaction may go on for the other calls.
func writeShared[Q, A any](ctx context.Context, c *store.Combiner[Q, A], write Q) (answer A, err error) {
	if err := ctx.Err(); err != nil {
		return answer, fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	answer, err = c.Do(ctx, write)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: %w", store.ErrUnknown, ctx.Err())
	}
	return answer, err
}

// The SQL functions lock one group of a key at a time. A transaction that calls them for several
// groups of a key must first lock these groups in the order of drop_groups_v1, or it could
// deadlock.
const (
	// useIndexesSQL has the effect of the SET clauses of those functions, until the commit.
	useIndexesSQL = `SELECT WHERE set_config('enable_seqscan', 'off', true) || set_config('jit', 'off', true) IS NULL`

	// The subqueries of lockGroupsSQL are not merged, so every plan looks the groups up one by one.
	lockGroupsSQL = `SELECT count(*) FROM (
			SELECT g.id FROM unnest($1::bytea[], $2::bytea[]) u (key, name), LATERAL (
				SELECT id FROM gopush.groups WHERE key = u.key AND name_hash = sha256(u.name) OFFSET 0
			) g ORDER BY u.key, g.id
		) sorted, LATERAL (SELECT FROM gopush.groups WHERE id = sorted.id `

	lockGroupsToDeliverSQL = lockGroupsSQL + `FOR NO KEY UPDATE) locked`
	lockGroupsToAckSQL     = lockGroupsSQL + `FOR KEY SHARE) locked`
)
