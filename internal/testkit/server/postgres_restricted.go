package server

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// RestrictedPostgres is a real server that imitates the restrictions of several hosts at once. None
// of the hosts was tried. Each restriction names the source that describes it. The methods of the
// embedded Postgres act as the host's superuser.
type RestrictedPostgres struct {
	*Postgres
	// Standby confirms the commits. While it is paused, they wait.
	Standby *Server
}

// StartRestrictedPostgres starts the server. Use DirectURL or PooledURL to connect as a customer.
func StartRestrictedPostgres(t testing.TB) *RestrictedPostgres {
	t.Helper()
	p := &RestrictedPostgres{Postgres: StartPostgres(t, "max_connections=300")}
	p.startHiddenStandby()
	p.RefuseFunctions(WALFunctions()...)
	return p
}

// startHiddenStandby imitates Neon, which has fsync off and the synchronous standby "walproposer",
// and does not list that standby in pg_stat_replication. See compute/manifest.yaml and
// compute_tools/src/monitor.rs in github.com/neondatabase/neon.
func (p *RestrictedPostgres) startHiddenStandby() {
	const name = "walproposer"
	dir, err := newPostgresDir()
	p.must(err)
	p.t.Cleanup(func() { _ = dir.Remove() })
	p.Set("synchronous_standby_names", name)
	p.Standby = start(p.t, func(_, logDir string) *Process {
		return &Process{
			Name: name, Log: filepath.Join(logDir, name+".log"),
			Command: func() *exec.Cmd {
				return dir.Command(context.Background(), "pg_receivewal", "--synchronous", "-D", ".", "-d", p.URL()+"&application_name="+name)
			},
			Ready: func(ctx context.Context) error { return p.postgres.WaitForStandby(ctx, name, "sync") },
		}
	})
	p.Exec("CHECKPOINT") // See StartSyncStandby.
	var rows string
	p.Scan("SELECT rtrim(pg_get_viewdef('pg_stat_replication'), ';')", &rows)
	p.Exec("SET allow_system_table_mods = on; " +
		"CREATE OR REPLACE VIEW pg_catalog.pg_stat_replication AS SELECT * FROM (" + rows + ") r WHERE false")
}

// WALFunctions returns the functions with which gopush examines the WAL. Amazon Aurora refuses
// functions of this kind. See github.com/ankane/distribute_reads/issues/46 and
// github.com/DataDog/integrations-core/issues/20356.
func WALFunctions() []string {
	return []string{
		"pg_control_system()", "pg_current_wal_insert_lsn()", "pg_walfile_name(pg_lsn)",
		"pg_last_wal_receive_lsn()", "pg_last_wal_replay_lsn()",
	}
}

// RefuseFunctions replaces built-in functions by functions that raise an error.
func (d *Database) RefuseFunctions(functions ...string) {
	d.t.Helper()
	for _, f := range functions {
		name, _, _ := strings.Cut(f, "(")
		d.Exec("ALTER FUNCTION pg_catalog." + f + " RENAME TO hidden_" + name + "; CREATE FUNCTION pg_catalog." + f +
			" RETURNS pg_lsn LANGUAGE plpgsql AS $$ BEGIN RAISE feature_not_supported USING MESSAGE = 'not supported for Aurora'; END $$")
	}
}

const customerPassword = "secret"

// newCustomer creates a role that may only create schemas. Like Supabase's session pooler, the
// server admits 15 of its connections. See github.com/jikig-ai/soleur/issues/5558.
func (p *RestrictedPostgres) newCustomer() (role string) {
	role = p.NewRole(customerPassword)
	// The lock keeps concurrent grants from failing.
	p.Exec(fmt.Sprintf("SELECT pg_advisory_xact_lock(0); ALTER ROLE %[1]s CONNECTION LIMIT 15; GRANT CREATE ON DATABASE %[2]s TO %[1]s", role, p.Name))
	return role
}

// DirectURL creates a customer, and returns its connection URL.
func (p *RestrictedPostgres) DirectURL() string { return p.URLFor(p.newCustomer(), customerPassword) }

// PooledURL is like DirectURL, but leads through PgBouncer in transaction mode, as Neon's pooled
// address does. See neon.com/docs/connect/connection-pooling. The arguments are further settings of
// PgBouncer.
func (p *RestrictedPostgres) PooledURL(settings ...string) string {
	host, port, _ := net.SplitHostPort(p.Addr)
	login := fmt.Sprintf("%s = host=%s port=%s user=%s password=%s", p.Name, host, port, p.newCustomer(), customerPassword)
	settings = append(settings, "default_pool_size=12", "[databases]", login)
	return StartPgBouncer(p.t, p, settings...).URL()
}
