package contract

import (
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// An outbox is the database of a site's app. All cells share one connection to it.
type outbox struct {
	db *server.Database

	mu   sync.Mutex
	conn *pgx.Conn
}

func startOutbox(t *testing.T) *outbox {
	db := server.SharedPostgres(t)
	return &outbox{db: db, conn: db.Connect()}
}

// sql runs a statement in the app's database, and returns the number of its rows.
func (c *cell) sql(statement string, args ...any) int64 {
	c.t.Helper()
	o := c.site.outbox
	o.mu.Lock()
	defer o.mu.Unlock()
	result, err := o.conn.Exec(c.t.Context(), strings.ReplaceAll(statement, "gopush.", o.db.Schema+"."), args...)
	if err != nil {
		c.t.Fatalf("%s: %v", statement, err)
	}
	return result.RowsAffected()
}

// awaitOutbox waits until the outbox, if the site has one, has no rows of key.
func (c *cell) awaitOutbox(key string) {
	c.t.Helper()
	testkit.Eventually(c.t, "the outbox has no rows of the key", func() bool {
		return c.site.outbox == nil || c.sql("SELECT FROM gopush.outbox WHERE key = $1 LIMIT 1", key) == 0
	})
}
