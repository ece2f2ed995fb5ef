package postgres

import (
	"os/exec"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// The schema of 0.3.0 lacks the indexes of keys and of queued items. A transaction that is open
// during the upgrade delays only these indexes. The node builds them behind a pooler, although its
// first attempt is interrupted.
func TestNodeBuildsTheIndexesThatAnOldSchemaLacks(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	db.Exec(testkit.RunToEnd(t, exec.Command(server.Release(t, "0.3.0"), "postgres", "sql")))
	addKeys(db, 0, largeTable)
	open := db.Connect()
	_, err := open.Exec(t.Context(), "BEGIN; LOCK gopush.keys, gopush.terms IN ROW EXCLUSIVE MODE; SELECT count(*) FROM gopush.items")
	must(t, err)

	n := startNode(t, db, "--postgres.url", server.StartPgBouncer(t, db).URL())
	db.WaitFor("SELECT EXISTS (SELECT FROM pg_stat_progress_create_index WHERE datname = current_database())")
	fillKeys(n, "during")
	must(t, n.Stop())
	db.Exec("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_progress_create_index WHERE datname = current_database()")
	_, err = open.Exec(t.Context(), "COMMIT")
	must(t, err)
	expectTrue(t, db, "SELECT NOT ("+hasKeyIndex+")")

	n = startNode(t, db, "--postgres.url", server.StartPgBouncer(t, db).URL())
	db.WaitFor(hasKeyIndex)
	db.WaitFor("SELECT to_regclass('gopush.items_creator') IS NULL")
	expectTrue(t, db, "SELECT indisvalid FROM pg_index WHERE indexrelid = 'gopush.items_queued'::regclass")
	expectOwnMessages(n, "during")
	expectTrue(t, db, "SELECT lost = 0 FROM gopush.meta")
}
