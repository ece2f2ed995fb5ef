package outbox

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/store/pg"
)

// An erasure or a cancellation waits for the rows that the leader has already read, but not for a
// leader that has been frozen or cut off for several seconds. When that node returns, its rows may
// be stale. So after a delay, the relay pushes only the rows that are still in the table. If the
// delay came during a push, it deletes what it has stored for erased users.

// staleAfter is how long the relay trusts the rows that it has read. The cluster waits for a silent
// node for at least twice as long, whatever its session timeout is.
const staleAfter = 2 * time.Second

// isStale reports whether rows that were read at the given time may have been withdrawn unnoticed.
func (r *Relay) isStale(readAt time.Time) bool {
	return r.cfg.Now().Sub(readAt) >= staleAfter
}

// findPresent splits rows into those that are still in the table and those that are gone.
func (t table) findPresent(ctx context.Context, rows []*row) (present, gone []*row, err error) {
	var ids, found []int64
	for _, row := range rows {
		ids = append(ids, row.id)
	}
	const query = "SELECT array_agg(id) FROM gopush.outbox WHERE id = ANY ($1)"
	if err := t.write(ctx, pg.Into(&found), query, ids); err != nil {
		return nil, nil, err
	}
	for _, row := range rows {
		if slices.Contains(found, row.id) {
			present = append(present, row)
		} else {
			gone = append(gone, row)
		}
	}
	return present, gone, nil
}

// dropWithdrawn returns the rows that are still in the table. If the database does not answer, it
// blocks the keys of all rows, and returns none.
func (r *Relay) dropWithdrawn(ctx context.Context, rows []*row) []*row {
	present, _, err := r.table.findPresent(ctx, rows)
	if err != nil {
		for _, row := range rows {
			r.position.block(row, err)
		}
	}
	return present
}

// deleteErased undoes the pushes of those rows that an erasure has withdrawn meanwhile. It keeps
// trying for a while, because a node that has just returned must first reconnect.
func (r *Relay) deleteErased(ctx context.Context, rows []*row) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(row *row) bool { return !r.mayBeStored(row) })
	if len(rows) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err := r.tryDeleteErased(ctx, rows)
	for err != nil && sleep.For(ctx, retryDelay) == nil {
		err = r.tryDeleteErased(ctx, rows)
	}
	if err != nil {
		r.cfg.Log.Warn("cannot check delayed messages of the outbox; if users were erased just now, repeat those erasures", "err", err)
	}
}

// mayBeStored reports whether the latest push of a row may have stored or scheduled a message.
func (r *Relay) mayBeStored(row *row) bool {
	isCancellation := row.schedule != nil && row.schedule.Cancels
	if row.result == nil || isCancellation || r.newPush(row).Expire == 0 {
		return false
	}
	return row.result.Err == nil || errors.Is(row.result.Err, message.ErrUnknown)
}

// tryDeleteErased uses the store only if rows are gone, so that a slow store is not asked in vain.
func (r *Relay) tryDeleteErased(ctx context.Context, rows []*row) error {
	_, gone, err := r.table.findPresent(ctx, rows)
	if err != nil {
		return err
	}
	erased := map[string][]*row{}
	for _, row := range gone {
		// A row is also gone if the next leader has pushed it.
		erasedAt, err := r.cfg.ErasedAt(ctx, row.key)
		if err != nil {
			return err
		}
		if row.created.Before(erasedAt) {
			erased[row.key] = append(erased[row.key], row)
		}
	}
	for key, rows := range erased {
		err = cmp.Or(err, r.retractSchedules(ctx, key, rows), r.deleteMessages(ctx, key, rows))
	}
	return err
}

func (r *Relay) retractSchedules(ctx context.Context, key string, rows []*row) error {
	var idemKeys [][]byte
	for _, row := range rows {
		if row.schedule != nil {
			idemKeys = append(idemKeys, row.idem[:])
		}
	}
	if len(idemKeys) == 0 {
		return nil
	}
	return r.cfg.Retract(ctx, key, idemKeys)
}

func (r *Relay) deleteMessages(ctx context.Context, key string, rows []*row) error {
	var ids []int64
	var pushErr error
	for _, row := range rows {
		if row.schedule != nil {
			continue
		}
		if row.result.Err != nil && pushErr == nil {
			// The outcome is unknown. Repeating the push reveals the message's ID, and its
			// idempotency key keeps the first attempt from being stored later.
			pushErr = r.pushAlone(ctx, row)
		}
		if row.result.Err == nil {
			ids = append(ids, row.result.ID)
		}
	}
	if len(ids) == 0 {
		return pushErr
	}
	_, err := r.cfg.Delete(ctx, key, ids...)
	return cmp.Or(pushErr, err)
}
