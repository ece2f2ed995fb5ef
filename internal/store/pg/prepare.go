package pg

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// prepare creates named prepared statements for the queries of batch, if conn is a direct
// connection to the server. Prepared statements save the server the work of parsing and planning.
// But they belong to a session, and a connection pooler may run each transaction in a different
// session. A connection keeps its statements until it is closed.
func (db *DB) prepare(ctx context.Context, conn *pgx.Conn, batch *pgx.Batch) error {
	if db.config.hasExecMode() {
		return nil
	}
	if direct, err := isDirect(ctx, conn); !direct {
		return err
	}
	for _, query := range batch.QueuedQueries {
		// The driver finds the statement by its text, here and when it sends the batch.
		if _, err := conn.Prepare(ctx, query.SQL, query.SQL); err != nil {
			return err
		}
	}
	return nil
}

// isDirect reports whether conn reaches the server without a connection pooler.
func isDirect(ctx context.Context, conn *pgx.Conn) (bool, error) {
	state := stateOf(conn.PgConn())
	if state.serverPID == 0 {
		err := conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeExec).Scan(&state.serverPID)
		if err != nil {
			return false, err
		}
	}
	// A pooler announces a made-up process ID when a client connects. So if the announced ID
	// differs from that of the real server process, the connection goes through a pooler.
	return state.serverPID == conn.PgConn().PID(), nil
}

// isStaleStatement reports whether err may mean that a prepared statement can never run again,
// because the type of its result has changed or because the session has lost it.
func isStaleStatement(err error) bool {
	code := Code(err)
	return code == "0A000" || code == "26000" // feature_not_supported, invalid_sql_statement_name
}
