package postgres_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// dumpSchema runs pg_dump with additional flags, and returns a function that restores the dump into
// a database.
func dumpSchema(t *testing.T, db *server.Database, flags ...string) (restore func(into *server.Database)) {
	programs, file := server.NeedPostgres(t), filepath.Join(t.TempDir(), "dump")
	run := func(program string, args ...string) {
		if output, err := exec.Command(filepath.Join(programs, program), args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", program, err, output)
		}
	}
	run("pg_dump", append(flags, "--format", "custom", "--schema", db.Schema, "--file", file, db.URL())...)
	return func(into *server.Database) {
		run("pg_restore", "--clean", "--if-exists", "--single-transaction", "--dbname", into.URL(), file)
	}
}

func TestRestoreFromDumpIsLoss(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	s := openWatched(t, db.URL())
	s.push("k")
	restore := dumpSchema(t, db)
	lost := s.push("k")
	s.Close()

	restore(db)
	s = openWatched(t, db.URL())
	s.wantLoss(lost)
	if length := s.firstInfo("k").Length; length != 1 {
		t.Errorf("the restored key has %d messages, want 1", length)
	}

	other := server.StartPostgres(t)
	restore(other.Database)
	openWatched(t, other.URL()).wantLoss(lost)
}

// sameOIDsSQL pretends that restored tables have got their former object IDs, as they can by
// coincidence.
const sameOIDsSQL = "UPDATE gopush.terms SET oids = (SELECT oids FROM gopush.this_server)"

// restoreOnClone restores a dump on a new server, with the former object IDs. All servers of the
// tests are clones with one system identifier.
func restoreOnClone(t *testing.T, restore func(into *server.Database)) *server.Postgres {
	clone := server.StartPostgres(t)
	restore(clone.Database)
	clone.Exec(sameOIDsSQL)
	return clone
}

func TestRestoreOnCloneIsLoss(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	s := openWatched(t, db.URL())
	s.push("k")
	restore := dumpSchema(t, db)
	lost := s.push("k")
	s.Close()

	clone := restoreOnClone(t, restore)
	source, err := postgres.OpenSource(postgres.Config{DB: pg.Config{URL: clone.URL()}})
	if err == nil {
		source.Close()
	}
	if err == nil || !strings.Contains(err.Error(), "was restored") {
		t.Errorf("OpenSource() = %v, want an error that names the restore", err)
	}
	s = openWatched(t, clone.URL())
	s.wantLoss(lost)

	// The next term must not declare the same loss again.
	e := s.push("k")
	s.Close()
	clone.Stop()
	clone.MustRestart()
	openWatched(t, clone.URL()).wantNoLoss(e)
}

// The store moves to a clone, and a dump from there is restored on the first server, which has kept
// running.
func TestRestoreOnFormerServerIsLoss(t *testing.T) {
	t.Parallel()
	first := server.StartPostgres(t)
	openWatched(t, first.URL()).Close()
	clone := restoreOnClone(t, dumpSchema(t, first.Database))
	s := openWatched(t, clone.URL())
	s.push("k")
	restore := dumpSchema(t, clone.Database)
	lost := s.push("k")
	s.Close()

	restore(first.Database)
	first.Exec(sameOIDsSQL)
	openWatched(t, first.URL()).wantLoss(lost)
}

// A dump without data, which precedes a move by logical replication, leaves the view this_copy
// empty. The node's role does not own the view.
func TestRestoreOnCloneIsLossAfterMove(t *testing.T) {
	t.Parallel()
	db := server.StartPostgres(t)
	url := urlWithMinimalRights(db.Database)
	s := openWatched(t, url)
	e := s.push("k")
	s.Close()
	db.Exec("REFRESH MATERIALIZED VIEW gopush.this_copy WITH NO DATA")
	db.Stop()
	db.MustRestart()
	s = openWatched(t, url)
	s.wantLoss(e)

	restore := dumpSchema(t, db.Database, "--no-privileges")
	lost := s.push("k")
	s.Close()
	openWatched(t, restoreOnClone(t, restore).URL()).wantLoss(lost)
}

// Routine work on the database must neither stop the store nor count as a loss at the next restart.
func TestMaintenanceIsNoLoss(t *testing.T) {
	t.Parallel()
	db := server.StartPostgres(t)
	url := urlWithMinimalRights(db.Database)
	s := openWatched(t, url)
	for _, sql := range []string{
		"SELECT", // This step only restarts the server, so that the refresh changes the view.
		"REFRESH MATERIALIZED VIEW gopush.this_copy",
		"CREATE ROLE former_admin; ALTER FUNCTION gopush.fill_copy_v1 OWNER TO former_admin",
		"REFRESH MATERIALIZED VIEW gopush.this_copy WITH NO DATA", // Now nobody may fill the view.
	} {
		e := s.push("k")
		s.Close()
		db.Exec(sql)
		db.Stop()
		db.MustRestart()
		s = openWatched(t, url)
		s.wantNoLoss(e)
	}
}

// The tables of the copy have the same OIDs.
func TestCopyOfDatabaseIsLoss(t *testing.T) {
	t.Parallel()
	shared := server.SharedPostgres(t)
	db, name := shared.NewDatabase(), server.UniqueName()
	s := openWatched(t, db.URL())
	e := s.push("k")
	s.Close()
	shared.WaitFor("SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE datname = $1)", db.Name)
	shared.Exec("CREATE DATABASE " + name + " TEMPLATE " + db.Name)
	openWatched(t, strings.Replace(db.URL(), db.Name, name, 1)).wantLoss(e)
}

// The recovered server has all commits of the running node, and its data says that commits were
// synchronous. Commits of other nodes may still be missing.
func TestPointInTimeRecoveryIsLoss(t *testing.T) {
	t.Parallel()
	p := startSyncPair(t)
	e := p.store.push("k")
	p.primary.Kill()
	p.standby.Set("restore_command", "false") // The backup has the WAL that it needs.
	p.standby.Stop()
	data := filepath.Join(p.standby.Dir, "data")
	if err := os.Rename(filepath.Join(data, "standby.signal"), filepath.Join(data, "recovery.signal")); err != nil {
		t.Fatal(err)
	}
	p.standby.MustRestart()
	p.store.wantLoss(e)
}

// A server that is restored from a file system snapshot starts as it would after a crash, on the
// same timeline.
func TestRunningNodeNoticesSnapshotOfFiles(t *testing.T) {
	t.Parallel()
	p := startAsyncPair(t)
	p.store.push("k")
	p.cutStandby()
	lost := p.store.push("k")
	p.primary.Kill()
	p.standby.Kill()
	if err := os.Remove(filepath.Join(p.standby.Dir, "data", "standby.signal")); err != nil {
		t.Fatal(err)
	}
	p.standby.MustRestart()
	p.store.wantLoss(lost)
}

func TestOperatorCanDeclareLoss(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	s := openWatchedSchema(t, pg.Config{URL: db.URL(), Schema: pg.Schema(db.Schema)})
	for range 2 {
		e := s.push("k")
		db.Exec("SELECT " + db.Schema + ".declare_loss()")
		if info := s.firstInfo("k"); info.Last <= e.ID || info.Since != info.Last {
			t.Errorf("Info = %+v, want Last and Since above %d", info, e.ID)
		}
	}
}

// dropSchema repeats the statement if it is chosen as the victim of a deadlock with a running node.
func dropSchema(t *testing.T, db *server.Database) {
	conn := db.Connect()
	testkit.Eventually(t, "the schema is dropped", func() bool {
		_, err := conn.Exec(t.Context(), "DROP SCHEMA "+db.Schema+" CASCADE")
		return err == nil
	})
}

func TestDroppedSchemaIsCreatedAgain(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	cfg := pg.Config{URL: db.URL(), Schema: pg.Schema(db.Schema)}
	a, b := openWatchedSchema(t, cfg), openWatchedSchema(t, cfg)
	lost, identity := a.push("k"), a.Identity()
	dropSchema(t, db)
	a.wantLoss(lost)
	b.push("k")
	a.waitForWrites()
	if a.Identity() == identity || a.Identity() != b.Identity() {
		t.Errorf("the identities are %s and %s, want one that differs from %s", a.Identity(), b.Identity(), identity)
	}
}

func TestDroppedSchemaIsReportedIfRoleCannotCreateIt(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	role := db.NewRole("secret")
	script := pg.Script{Schema: pg.Schema(db.Schema), Parts: []pg.Part{postgres.Part()}, NodeRoles: []string{role}}
	db.Exec(script.String())
	s := openWatchedSchema(t, pg.Config{URL: db.URLFor(role, "secret"), Schema: script.Schema})
	lost := s.push("k")
	dropSchema(t, db)
	if err := s.CheckWrites(t.Context()); err == nil || !strings.Contains(err.Error(), "permission denied") || s.Healthy() == nil {
		t.Errorf("CheckWrites() = %v and Healthy() = %v, want the reason", err, s.Healthy())
	}
	db.Exec(script.String())
	s.wantLoss(lost)
}
