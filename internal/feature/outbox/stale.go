package outbox

import (
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/store/pg"
)

// An erasure or a cancellation waits for the rows that the leader has already read, but not for a
// leader that has been frozen or cut off beyond its lease. When that node returns, its rows may be
// stale. So after a delay, the relay pushes only the rows that are still in the table. If the delay
// came during a push, it deletes the messages that it has stored for erased users.

// staleAfter is shorter than the shortest lease of a node, so an erasure waits for younger rows.
const staleAfter = 2 * time.Second

// isStale reports whether rows that were read at the given time may have been withdrawn unnoticed.
func (r *Relay) isStale(readAt time.Time) bool {
	return r.cfg.Now().Sub(readAt) >= staleAfter
}

// dropWithdrawn returns the rows that are still in the table. If the database does not answer, it
// blocks the keys of all rows, and returns none.
func (r *Relay) dropWithdrawn(ctx context.Context, rows []*row) []*row {
	var ids, present []int64
	for _, row := range rows {
		ids = append(ids, row.id)
	}
	const query = "SELECT array_agg(id) FROM gopush.outbox WHERE id = ANY ($1)"
	if err := r.table.write(ctx, pg.Into(&present), query, ids); err != nil {
		for _, row := range rows {
			r.position.block(row, err)
		}
		return nil
	}
	return slices.DeleteFunc(rows, func(row *row) bool { return !slices.Contains(present, row.id) })
}

// deleteErased deletes the messages that were stored for rows whose users have been erased since.
// It keeps trying for a while, because a node that has just returned must first reconnect.
func (r *Relay) deleteErased(ctx context.Context, rows []*row) {
	stored := map[string][]*row{}
	for _, row := range rows {
		if r.mayBeStored(row) {
			stored[row.key] = append(stored[row.key], row)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	for {
		var failure error
		for key, rows := range stored {
			if err := r.deleteErasedOfKey(ctx, key, rows); err != nil {
				failure = err
			} else {
				delete(stored, key)
			}
		}
		if failure == nil {
			return
		}
		if sleep.For(ctx, retryDelay) != nil {
			r.cfg.Log.Warn("delayed messages of the outbox may have been stored for erased users; repeat recent erasures", "err", failure)
			return
		}
	}
}

// mayBeStored reports whether the latest push of a row may have stored a message.
func (r *Relay) mayBeStored(row *row) bool {
	if row.receipt == nil || row.schedule != nil || r.newPush(row).Expire == 0 {
		return false
	}
	return row.receipt.Err == nil || errors.Is(row.receipt.Err, message.ErrUnknown)
}

func (r *Relay) deleteErasedOfKey(ctx context.Context, key string, rows []*row) error {
	erasedAt, err := r.cfg.ErasedAt(ctx, key)
	if err != nil {
		return err
	}
	var ids []int64
	var pushErr error
	for _, row := range rows {
		if !row.created.Before(erasedAt) {
			continue
		}
		if row.receipt.Err != nil && pushErr == nil {
			// The outcome is unknown. Repeating the push reveals the message's ID, and its
			// idempotency key keeps the first attempt from being stored later.
			pushErr = r.pushAlone(ctx, row)
		}
		if row.receipt.Err == nil {
			ids = append(ids, row.receipt.ID)
		}
	}
	if len(ids) > 0 {
		_, err = r.cfg.Delete(ctx, key, ids...)
	}
	return errors.Join(pushErr, err)
}
