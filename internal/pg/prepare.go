package pg

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// prepare makes named prepared statements for the queries of batch, if conn leads directly to the
// server. They save the server the work of parsing and planning, but they belong to a session,
// which a pooler does not keep. A connection keeps its statements until it is closed.
func (db *DB) prepare(ctx context.Context, conn *pgx.Conn, batch *pgx.Batch) error {
	if db.config.hasExecMode() {
		return nil
	}
	state := stateOf(conn.PgConn())
	if state.serverPID == 0 {
		err := conn.QueryRow(ctx, "SELECT pg_backend_pid()", pgx.QueryExecModeExec).Scan(&state.serverPID)
		if err != nil {
			return err
		}
	}
	// A pooler invents the process ID that it announces to a client.
	if state.serverPID != conn.PgConn().PID() {
		return nil
	}
	for _, query := range batch.QueuedQueries {
		// The driver finds the statement by its text, here and when it sends the batch.
		if _, err := conn.Prepare(ctx, query.SQL, query.SQL); err != nil {
			return err
		}
	}
	return nil
}

// isStaleStatement reports whether err may mean that a prepared statement can never run again,
// because the type of its result has changed or because the session has lost it.
func isStaleStatement(err error) bool {
	code := Code(err)
	return code == "0A000" || code == "26000" // feature_not_supported, invalid_sql_statement_name
}
