package pg

import (
	"context"

	"github.com/jackc/pgx/v5"
)

const (
	// The store's locking is correct only at this level, whatever the server's default is.
	beginSQL = "BEGIN ISOLATION LEVEL READ COMMITTED"

	// durableSQL raises synchronous_commit for one transaction. Only remote_apply is stronger.
	durableSQL = "SELECT set_config('synchronous_commit', 'on', true) " +
		"WHERE current_setting('synchronous_commit') NOT IN ('on', 'remote_apply')"

	volatileSQL = "SET LOCAL synchronous_commit = off"
)

// Read runs one statement that changes nothing. It calls scan once for each row, so scan must not
// call Next. scan may be nil. Every error wraps store.ErrUnavailable.
func (db *DB) Read(ctx context.Context, scan func(pgx.Rows) error, sql string, args ...any) error {
	ctx, cancel := db.limit(ctx)
	defer cancel()
	conn, err := db.acquire(ctx)
	if err != nil {
		return unavailable(err)
	}
	rows, _ := conn.Query(ctx, db.Schema().Expand(sql), args...) // rows has the error, too
	err = scanRows(rows, scan)
	db.release(conn, err)
	return unavailable(err)
}

// Write runs one statement in a transaction of its own, at the level READ COMMITTED. If it returns
// nil, the commit is on disk, and on the synchronous standbys if the server has any. scan is called
// as by [DB.Read], but the rows count only if Write returns nil.
//
// The error wraps store.ErrUnavailable if nothing was changed, and otherwise store.ErrUnknown.
func (db *DB) Write(ctx context.Context, scan func(pgx.Rows) error, sql string, args ...any) error {
	return db.write(ctx, durableSQL, scan, sql, args)
}

// WriteVolatile is like [DB.Write], but waits neither for the disk nor for a standby. A crash of
// the server or a failover may undo the write.
func (db *DB) WriteVolatile(ctx context.Context, scan func(pgx.Rows) error, sql string, args ...any) error {
	return db.write(ctx, volatileSQL, scan, sql, args)
}

// write sends the whole transaction at once, so a node that freezes holds no locks.
func (db *DB) write(ctx context.Context, durability string, scan func(pgx.Rows) error, sql string, args []any) error {
	ctx, cancel := db.limit(ctx)
	defer cancel()
	conn, err := db.acquire(ctx)
	if err != nil {
		return unavailable(err)
	}
	var batch pgx.Batch
	batch.Queue(beginSQL)
	batch.Queue(durability)
	batch.Queue(db.Schema().Expand(sql), args...).Query(func(rows pgx.Rows) error { return scanRows(rows, scan) })
	batch.Queue("COMMIT")
	err = conn.SendBatch(ctx, &batch).Close()
	outcome := commitOutcome(conn.Conn().PgConn(), err)
	db.release(conn, err)
	return outcome
}

// Into returns a scan function that stores the columns of a row in dest. If the statement returns
// no row, dest stays unchanged.
func Into(dest ...any) func(pgx.Rows) error {
	return func(rows pgx.Rows) error { return rows.Scan(dest...) }
}

func scanRows(rows pgx.Rows, scan func(pgx.Rows) error) error {
	defer rows.Close()
	for scan != nil && rows.Next() {
		if err := scan(rows); err != nil {
			return err
		}
	}
	rows.Close()
	return rows.Err()
}
