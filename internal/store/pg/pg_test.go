package pg_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/testkit/server"
)

var notes = pg.Part{Name: "notes", Format: 1, AppFunctions: []string{"gopush.add_note(text)"}, SQL: `
CREATE TABLE gopush.notes (id bigint GENERATED ALWAYS AS IDENTITY, note text UNIQUE);
CREATE FUNCTION gopush.add_note(text) RETURNS void SECURITY DEFINER LANGUAGE sql
AS $$ INSERT INTO gopush.notes (note) VALUES ($1) $$;
CREATE FUNCTION gopush.count_notes() RETURNS bigint LANGUAGE sql
AS $$ SELECT count(*) FROM gopush.notes $$;`}

const addNote = "SELECT gopush.add_note($1)"

func open(t *testing.T, url, schema string) *pg.DB {
	t.Helper()
	db, err := pg.Open(pg.Config{URL: url, Schema: pg.Schema(schema), MaxConnections: 4})
	must(t, err)
	t.Cleanup(db.Close)
	return db
}

func openNotes(t *testing.T, url, schema string) *pg.DB {
	t.Helper()
	db := open(t, url, schema)
	must(t, db.Migrate(t.Context(), notes))
	return db
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expectError checks that err is one line that wraps want and contains text.
func expectError(t *testing.T, err, want error, text string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "\n") {
		t.Errorf("the error is %q, want one line with %q and %q", err, want, text)
	}
}

func expectNotes(t *testing.T, db *pg.DB, want int) {
	t.Helper()
	var got int
	must(t, db.Read(t.Context(), pg.Into(&got), "SELECT gopush.count_notes()"))
	if got != want {
		t.Errorf("the table has %d notes, want %d", got, want)
	}
}

func TestWritesOverrideWeakDefaults(t *testing.T) {
	t.Parallel()
	url := server.SharedPostgres(t).URL() + "&default_transaction_isolation=serializable&synchronous_commit="
	for _, tt := range []struct {
		serverDefault string
		mode          pg.Mode
		want          string
	}{
		{"off", pg.Durable, "on"},
		{"remote_write", pg.Durable, "on"},
		{"remote_apply", pg.Durable, "remote_apply"},
		{"off", pg.Local, "local"},
		{"on", pg.Volatile, "off"},
	} {
		db := open(t, url+tt.serverDefault, "")
		const query = "SELECT current_setting('synchronous_commit'), current_setting('transaction_isolation')"
		var commit, level string
		must(t, db.Run(t.Context(), tt.mode, pg.Statement{SQL: query, Scan: pg.Into(&commit, &level)}))
		if commit != tt.want || level != "read committed" {
			t.Errorf("%+v: the write ran with %s and %s", tt, commit, level)
		}
		must(t, db.Read(t.Context(), pg.Into(&commit, &level), query))
		if commit != tt.serverDefault {
			t.Errorf("%+v: the write left synchronous_commit = %s in the session", tt, commit)
		}
	}
}

func TestRefusedWriteChangesNothingAndKeepsConnection(t *testing.T) {
	t.Parallel()
	d := server.SharedPostgres(t)
	db := openNotes(t, d.URL(), d.Schema)
	add := pg.Statement{SQL: addNote, Args: []any{"a"}}
	expectError(t, db.Run(t.Context(), pg.Durable, add, add), store.ErrUnavailable, "23505")
	expectError(t, db.Write(t.Context(), nil, "SELECT gopush.missing()"), store.ErrUnavailable, "42883")
	expectNotes(t, db, 0)
	if opened := db.Stats().Opened; opened != 1 {
		t.Errorf("the pool has opened %d connections, want 1", opened)
	}
}

func TestBrokenConnectionMakesWriteUnknown(t *testing.T) {
	t.Parallel()
	db := open(t, server.SharedPostgres(t).URL(), "")
	const end = "SELECT pg_terminate_backend(pg_backend_pid())"
	expectError(t, db.Write(t.Context(), nil, end), store.ErrUnknown, "57P01")
	expectError(t, db.Read(t.Context(), nil, end), store.ErrUnavailable, "57P01")
	must(t, db.Write(t.Context(), nil, "SELECT 1"))
}

func TestMissingStandbyMakesWriteUnknown(t *testing.T) {
	t.Parallel()
	// With client_min_messages = error, the server would not send its warning about a cancelled
	// wait.
	p := server.StartPostgres(t, "synchronous_standby_names=missing", "synchronous_commit=local", "client_min_messages=error")
	const waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
	for name, url := range map[string]string{"direct": p.URL(), "pooled": server.StartPgBouncer(t, p).URL()} {
		db := openNotes(t, url, name)
		result := make(chan error, 1)

		go func() { result <- db.Write(t.Context(), nil, addNote, "cancelled by an administrator") }()
		p.WaitFor("SELECT count(pg_cancel_backend(pid)) > 0 " + waiting)
		expectError(t, <-result, store.ErrUnknown, "synchronous standby")
		must(t, db.WriteLocal(t.Context(), nil, addNote, "local"))

		ctx, cancel := context.WithCancel(t.Context())
		go func() { result <- db.Write(ctx, nil, addNote, "abandoned") }()
		p.WaitFor("SELECT count(*) > 0 " + waiting)
		cancel()
		expectError(t, <-result, store.ErrUnknown, "")
		p.WaitFor("SELECT count(*) = 0 " + waiting)
	}
}

func TestReadOnlyServerLosesItsConnections(t *testing.T) {
	t.Parallel()
	d := server.SharedPostgres(t)
	db := openNotes(t, d.URL(), d.Schema)
	must(t, db.Write(t.Context(), nil, "SET default_transaction_read_only = on"))
	expectError(t, pg.AddHint(db.Write(t.Context(), nil, addNote, "a")), store.ErrUnavailable, "must name the primary")
	must(t, db.Write(t.Context(), nil, addNote, "a"))
}

func TestPoolFindsPrimary(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartSyncStandby()
	err := open(t, standby.URL(), "").Read(t.Context(), nil, "SELECT 1")
	expectError(t, pg.AddHint(err), store.ErrUnavailable, "must name the primary")

	db := openNotes(t, server.PostgresURL(standby, primary), "")
	must(t, db.Write(t.Context(), nil, addNote, "before"))
	primary.Kill()
	standby.Promote()
	_ = db.Read(t.Context(), nil, "SELECT 1") // may use the broken connection
	must(t, db.Write(t.Context(), nil, addNote, "after"))
	expectNotes(t, db, 2)
}

// A frozen server, like one whose machine has vanished, neither answers nor closes its connections.
func TestPoolLeavesFrozenPrimary(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartSyncStandby()
	db, err := pg.Open(pg.Config{URL: server.PostgresURL(primary, standby), MaxConnections: 1})
	must(t, err)
	t.Cleanup(db.Close)
	must(t, db.Migrate(t.Context(), notes))
	primary.Pause()
	defer primary.Resume()
	standby.Promote()

	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if db.Write(ctx, nil, addNote, "frozen") == nil {
		t.Fatal("a write to the frozen server has succeeded")
	}
	must(t, db.Write(t.Context(), nil, addNote, "promoted"))
	expectNotes(t, db, 1)
}

func TestCallOutlastsOnlyAShortPauseOfTheServer(t *testing.T) {
	t.Parallel()
	p := server.StartPostgres(t)
	openUsed := func(maxPause time.Duration) *pg.DB {
		db, err := pg.Open(pg.Config{URL: p.URL(), MaxPause: maxPause})
		must(t, err)
		t.Cleanup(db.Close)
		must(t, db.Read(t.Context(), nil, "SELECT 1"))
		db.Reset()
		return db
	}
	db, impatient := openUsed(time.Minute), openUsed(time.Millisecond)
	p.Pause()
	result := make(chan error, 1)
	go func() { result <- db.Read(t.Context(), nil, "SELECT 1") }()
	err := impatient.Read(t.Context(), nil, "SELECT 1")
	if attempts := impatient.Stats().Opened - 1; !errors.Is(err, store.ErrUnavailable) || attempts != 1 {
		t.Errorf("beyond MaxPause, Read = %v after %d attempts, want ErrUnavailable after one", err, attempts)
	}
	for range time.Tick(10 * time.Millisecond) {
		if hasRetried := db.Stats().Opened > 2; hasRetried || len(result) > 0 {
			break
		}
	}
	p.Resume()
	must(t, <-result)
}

func TestErrorsOfLoginHaveHints(t *testing.T) {
	t.Parallel()
	d := server.SharedPostgres(t)
	role := d.NewRole("right")
	for url, hint := range map[string]string{
		d.URLFor(role, "hunter2"):                         "postgres.password_file; invisible characters count",
		d.URLFor(role, "right"):                           `sql --node-role ROLE" (with --schema`,
		"postgres://postgres@" + d.Address() + "/missing": "CREATE DATABASE",
		strings.Replace(d.URL(), "disable", "require", 1): "turn on ssl",
	} {
		err := pg.AddHint(open(t, url, d.Schema).Migrate(t.Context(), notes))
		expectError(t, err, store.ErrUnavailable, hint)
		if err != nil && strings.Contains(err.Error(), "hunter2") {
			t.Errorf("the error contains the password: %v", err)
		}
	}
}

func TestErrorOmitsRefusalOfOptionalTLS(t *testing.T) {
	t.Parallel()
	d := server.SharedPostgres(t)
	for _, mode := range []string{"prefer", "allow"} {
		url := strings.Replace(d.URLFor(d.NewRole("right"), "wrong"), "disable", mode, 1)
		err := open(t, url, d.Schema).Migrate(t.Context(), notes)
		expectError(t, err, store.ErrUnavailable, "password authentication failed")
		if err != nil && strings.Contains(err.Error(), "TLS") {
			t.Errorf("with sslmode=%s, the error mentions TLS: %v", mode, err)
		}
	}
}
