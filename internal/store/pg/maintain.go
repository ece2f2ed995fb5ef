package pg

import "context"

// Maintain runs statements that may take long or cannot run in a transaction, such as CREATE INDEX
// CONCURRENTLY, one after the other on a connection of their own. Only ctx limits their duration.
// Behind a pooler, the server's timeouts apply too, because a session setting would stay in effect
// for other clients.
func (db *DB) Maintain(ctx context.Context, statements ...string) error {
	own, err := db.Separate(1)
	if err != nil {
		return err
	}
	defer own.Close()
	conn, err := own.acquire(ctx)
	if err != nil {
		return unavailable(err)
	}
	direct, err := isDirect(ctx, conn.Conn())
	if direct {
		statements = append([]string{liftSessionTimeoutsSQL}, statements...)
	}
	for i := 0; err == nil && i < len(statements); i++ {
		err = conn.Conn().PgConn().Exec(ctx, db.Schema().Expand(statements[i])).Close()
	}
	own.release(conn, err)
	return unavailable(err)
}
