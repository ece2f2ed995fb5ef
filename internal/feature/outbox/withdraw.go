package outbox

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/internal/message"
	"gopush/internal/store/pg"
)

// An erasure and a cancellation also apply to the rows that were committed before them. Any node
// can delete these rows. The leader may have read them already, so the caller must then wait for
// AwaitRows on all nodes, before it deletes the same data from the store.
//
// The statements read the whole table, which is usually almost empty. An index of the keys would
// slow down every transaction of the app.

// An Erasure selects the rows of one user.
type Erasure struct {
	Endings []string  // each of the user's keys contains one of these texts
	Until   time.Time // rows that were created later stay
	// All rows of a key are deleted if IsOwn accepts it. If only IsReserved does, the rows that
	// schedule a push are deleted.
	IsOwn, IsReserved func(key string) bool
}

// EraseUser deletes the waiting and the rejected rows that e selects. The error wraps
// message.ErrUnavailable.
func (r *Relay) EraseUser(ctx context.Context, e Erasure) error {
	if err := r.checkWithdrawal(ctx); err != nil {
		return err
	}
	// The order matters, because rows move from the first table to the second.
	for _, name := range []string{"gopush.outbox", "gopush.outbox_rejected"} {
		var keys, own, reserved []string
		err := r.table.withdraw(ctx, pg.Into(&keys),
			"SELECT array_agg(DISTINCT key) FROM "+name+", unnest($1::text[]) AS ending WHERE strpos(key, ending) > 0", e.Endings)
		if err != nil {
			return err
		}
		for _, key := range keys {
			if e.IsOwn(key) {
				own = append(own, key)
			} else if e.IsReserved(key) {
				reserved = append(reserved, key)
			}
		}
		err = r.table.withdraw(ctx, nil,
			"DELETE FROM "+name+" WHERE created <= $3 AND (key = ANY ($1) OR key = ANY ($2) AND tags -> 0 ? 'at')", own, reserved, e.Until.UTC())
		if err != nil {
			return err
		}
	}
	return nil
}

// Cancel deletes the rows that schedule a push to key under the given name, or under any name if
// it is empty. It returns their number. The error wraps message.ErrUnavailable.
func (r *Relay) Cancel(ctx context.Context, key, name string) (deleted int, err error) {
	if err := r.checkWithdrawal(ctx); err != nil {
		return 0, err
	}
	err = r.table.withdraw(ctx, pg.Into(&deleted), `
		WITH deleted AS (
			DELETE FROM gopush.outbox
			WHERE key = $1 AND tags -> 0 ? 'at' AND $2 IN ('', tags -> 0 ->> 'schedule')
			RETURNING id
		)
		SELECT count(*) FROM deleted`, key, name)
	return deleted, err
}

// checkWithdrawal fails if the rows belong to another environment. A node of such an environment
// can be running if it could not reach the database when it started.
func (r *Relay) checkWithdrawal(ctx context.Context) error {
	if err := r.env.check(ctx); err != nil {
		return fmt.Errorf("%w: access the rows of the outbox: %w", message.ErrUnavailable, err)
	}
	return nil
}

// AwaitRows returns when this node is no longer pushing rows that it has begun to read before the
// call. It fails only if ctx ends.
func (r *Relay) AwaitRows(ctx context.Context) error {
	done := r.rowsDone.Load()
	if done == nil {
		return nil
	}
	select {
	case <-*done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// holdRows makes AwaitRows wait until the returned function is called.
func (r *Relay) holdRows() (release func()) {
	done := make(chan struct{})
	r.rowsDone.Store(&done)
	return func() { close(done) }
}

// withdraw is like write, but ignores the errors that prove that there are no such rows.
func (t table) withdraw(ctx context.Context, scan func(pgx.Rows) error, sql string, args ...any) error {
	const noTable, notInEncoding, notUTF8 = "42P01", "22P05", "22021"
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err := t.db.Write(ctx, scan, sql, args...)
	if err == nil || slices.Contains([]string{noTable, notInEncoding, notUTF8}, pg.Code(err)) {
		return nil
	}
	return fmt.Errorf("%w: access the rows of the outbox: %w", message.ErrUnavailable, describe(err))
}

// advanceCancellations applies the cancellations that wait behind failed pushes. In a full store,
// the cancellations would otherwise wait for free space, although only they can free it. A
// cancellation depends only on the earlier rows that it cancels, so once those rows are deleted, it
// may overtake all other rows.
//
// The passes reach the same rows later, so a cancellation that fails here just stays in the table.
func (r *Relay) advanceCancellations(ctx context.Context, s snapshot) {
	rows, err := r.table.isolateCancellations(ctx, s)
	if err != nil || len(rows) == 0 {
		return
	}
	pushes := make([]message.Push, len(rows))
	for i, row := range rows {
		pushes[i] = r.newPush(row)
	}
	for i, result := range r.cfg.Publish(ctx, pushes) {
		if result.Err == nil {
			r.finish(rows[i], nil)
		}
	}
}

// isolateCancellations returns the first cancellations that are visible in s, and deletes the
// earlier rows that they cancel.
func (t table) isolateCancellations(ctx context.Context, s snapshot) (found []*row, err error) {
	err = t.write(ctx, func(rows pgx.Rows) error {
		r := &row{schedule: &message.Schedule{Cancels: true}}
		found = append(found, r)
		return rows.Scan(&r.id, &r.idem, &r.key, &r.schedule.Name)
	}, `
		WITH cancellations AS MATERIALIZED (
			SELECT id, idem, key, coalesce(tags -> 0 ->> 'schedule', '') AS name FROM gopush.outbox
			WHERE tags IN ('[{"cancel":true}]',
					jsonb_build_array(jsonb_build_object('cancel', true, 'schedule', tags -> 0 ->> 'schedule')))
				AND tags IS NOT NULL AND octet_length(key || tags::text) < 4096
				AND pg_visible_in_snapshot(xid, $1::text::pg_snapshot)
			ORDER BY id LIMIT $2
		), deleted AS (
			DELETE FROM gopush.outbox o USING cancellations c
			WHERE o.key = c.key AND o.id < c.id AND o.tags -> 0 ? 'at'
				AND c.name IN ('', o.tags -> 0 ->> 'schedule')
				AND pg_visible_in_snapshot(o.xid, $1::text::pg_snapshot)
		)
		SELECT id, idem, key, name FROM cancellations ORDER BY id`, s.text, pageRows)
	return found, err
}
