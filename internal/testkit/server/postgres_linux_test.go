package server_test

import (
	"testing"

	"gopush/internal/testkit/server"
)

func TestPromotedStandbyHasOnlyReplicatedCommits(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	standby := primary.StartSyncStandby()
	primary.Exec("CREATE TABLE t AS SELECT 1")
	standby.CatchUp(primary)
	primary.Set("synchronous_standby_names", "")
	standby.Detach()
	primary.Exec("INSERT INTO t VALUES (2)")
	primary.Pause()
	primary.Kill()
	primary.MustRestart()
	standby.Promote()
	for s, want := range map[*server.Postgres]int{primary: 2, standby: 1} {
		var rows int
		if s.Scan("SELECT count(*) FROM t", &rows); rows != want {
			t.Errorf("%s has %d rows, want %d", s.Addr, rows, want)
		}
		s.Stop()
	}
}

func TestPgBouncerLeadsToSharedServer(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	db.NewRole("it's secret")
	var name string
	if server.StartPgBouncer(t, db).Scan("SELECT current_database()", &name); name != db.Name {
		t.Errorf("the pooler leads to the database %q, want %q", name, db.Name)
	}
}
