package pg_test

import (
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/testkit/server"
)

// Only PostgreSQL 17 and later have transaction_timeout; see TEST_POSTGRES_BIN.
func TestLongWorkHasNoServerTimeouts(t *testing.T) {
	t.Parallel()
	const timeouts = "pg_settings WHERE name IN ('statement_timeout', 'transaction_timeout')"
	const check = "DO $$ BEGIN ASSERT NOT EXISTS (SELECT FROM " + timeouts + " AND setting <> '0'), 'has a timeout'; END $$;"
	d := server.SharedPostgres(t)
	role := d.NewRole("secret")
	d.Exec("CREATE SCHEMA " + d.Schema + " AUTHORIZATION " + role)
	d.Exec("DO $$ DECLARE n text; BEGIN FOR n IN SELECT name FROM " + timeouts +
		" LOOP EXECUTE format('ALTER ROLE " + role + " SET %s = 600000', n); END LOOP; END $$")
	db := open(t, d.URLFor(role, "secret"), d.Schema)

	must(t, db.Migrate(t.Context(), pg.Part{Name: "notes", Format: 1, SQL: check}))
	must(t, db.Maintain(t.Context(), check))
	must(t, db.Run(t.Context(), pg.ReadOnly, pg.Statement{SQL: pg.LiftTimeoutsSQL}, pg.Statement{SQL: check}))
	expectError(t, db.Run(t.Context(), pg.ReadOnly, pg.Statement{SQL: check}), store.ErrUnavailable, "has a timeout")
}
