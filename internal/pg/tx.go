package pg

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// idleLimitSQL makes the server end the transaction of a node that has frozen or vanished, which
// releases the transaction's locks.
const idleLimitSQL = "SET LOCAL idle_in_transaction_session_timeout = '10s'"

// Tx is a transaction of several statements. It holds its locks while the node works between the
// statements, so prefer [DB.Write] with a function. A Tx is not safe for concurrent use.
type Tx struct {
	db   *DB
	conn *pgxpool.Conn // nil when the transaction has ended
	err  error         // the error of the first statement that failed
}

// Begin starts a transaction with the isolation and durability of [DB.Write]. The caller must call
// Commit or Rollback. The error wraps store.ErrUnavailable.
func (db *DB) Begin(ctx context.Context) (*Tx, error) {
	ctx, cancel := db.limit(ctx)
	defer cancel()
	conn, err := db.acquire(ctx)
	if err != nil {
		return nil, unavailable(err)
	}
	if err := conn.Conn().PgConn().Exec(ctx, beginSQL+";"+idleLimitSQL+";"+Durable.commitSetting()).Close(); err != nil {
		db.release(conn, err)
		return nil, unavailable(err)
	}
	return &Tx{db: db, conn: conn}, nil
}

// Query runs a statement, and calls scan as [DB.Read] does. An error rolls the transaction back,
// and wraps store.ErrUnavailable.
func (tx *Tx) Query(ctx context.Context, scan func(pgx.Rows) error, sql string, args ...any) error {
	if tx.conn == nil {
		return unavailable(tx.err)
	}
	ctx, cancel := tx.db.limit(ctx)
	defer cancel()
	rows, _ := tx.conn.Query(ctx, tx.db.Schema().Expand(sql), args...) // rows has the error, too
	err := scanRows(rows, scan)
	if err != nil {
		tx.end(err)
	}
	return unavailable(err)
}

// Commit ends the transaction. Its errors are those of [DB.Write].
func (tx *Tx) Commit(ctx context.Context) error {
	if tx.conn == nil {
		return unavailable(tx.err)
	}
	ctx, cancel := tx.db.limit(ctx)
	defer cancel()
	c := tx.conn.Conn().PgConn()
	err := c.Exec(ctx, "COMMIT").Close()
	outcome := commitOutcome(c, err)
	tx.end(err)
	return outcome
}

// Rollback undoes the transaction. It does nothing if the transaction has ended.
func (tx *Tx) Rollback() {
	if tx.conn != nil {
		tx.end(nil)
	}
}

func (tx *Tx) end(err error) {
	tx.db.release(tx.conn, err)
	tx.conn, tx.err = nil, err
	if err == nil {
		tx.err = errors.New("the transaction has ended")
	}
}
