package pg

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// A connection that has been idle for pingAfter is tested before it is used. Otherwise a write on
	// a connection that broke in the meantime would have an unknown outcome.
	pingAfter   = time.Second
	pingTimeout = 3 * time.Second

	// If the caller gives up after slowPing, the server is to blame and not the caller's haste.
	slowPing = time.Second
)

// connState belongs to the goroutine that has acquired the connection.
type connState struct {
	released      time.Time // zero for a new connection
	waitCancelled bool      // the last commit stopped waiting for a synchronous standby
	serverPID     uint32    // the server process that ran the first statement; 0 until it is known
}

func stateOf(c *pgconn.PgConn) *connState {
	const key = "gopush"
	state, ok := c.CustomData()[key].(*connState)
	if !ok {
		state = new(connState)
		c.CustomData()[key] = state
	}
	return state
}

// acquire returns a working connection, which the caller passes to release.
func (db *DB) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	for {
		conn, err := db.pool.Acquire(ctx)
		if err != nil {
			return nil, err
		}
		state := stateOf(conn.Conn().PgConn())
		state.waitCancelled = false
		if state.released.IsZero() || time.Since(state.released) < pingAfter {
			return conn, nil
		}
		began := time.Now()
		pingCtx, cancel := context.WithTimeout(ctx, pingTimeout)
		err = conn.Ping(pingCtx)
		cancel()
		if err == nil {
			return conn, nil
		}
		db.release(conn, err)
		if ctx.Err() == nil || time.Since(began) >= slowPing {
			db.Reset() // each of the other idle connections would fail in the same way
		}
		if ctx.Err() != nil {
			return nil, err
		}
	}
}

// release returns conn to the pool. The error is that of the connection's last statement.
func (db *DB) release(conn *pgxpool.Conn, err error) {
	c := conn.Conn().PgConn()
	if Code(err) == CodeReadOnly || isStaleStatement(err) {
		// A former primary keeps its connections. New connections find the current primary, and
		// prepare their statements anew.
		db.Reset()
	}
	if !c.IsClosed() && !c.IsBusy() && c.TxStatus() != 'I' {
		// The pool closes the connection if the rollback fails.
		ctx, cancel := context.WithTimeout(context.Background(), pingTimeout)
		_ = c.Exec(ctx, "ROLLBACK").Close()
		cancel()
	}
	if c.IsClosed() {
		// The driver tries for 15 seconds to cancel the statement of a broken connection. If the
		// server has vanished, the connection must not keep its place in the pool for that long.
		conn.Hijack()
		return
	}
	stateOf(c).released = time.Now()
	conn.Release()
}
