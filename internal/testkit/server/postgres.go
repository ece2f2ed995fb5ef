package server

import (
	"context"
	"net"
	"os"
	"testing"

	"gopush/internal/cli/localpg"
	"gopush/internal/testkit/testenv"
)

// Postgres is a PostgreSQL server that belongs to a test. It has the methods of a Server, such as
// Kill, MustRestart and Pause, and those of its first Database, such as URL and Exec.
type Postgres struct {
	*Server
	*Database

	t        testing.TB
	postgres *PostgresProcess
}

// StartPostgres starts a server with settings such as "fsync=on" or "max_connections=10", and waits
// until it answers. By default, fsync is off. The superuser "postgres" needs no password and no
// TLS. Roles that a test creates must log in with their password.
func StartPostgres(t testing.TB, settings ...string) *Postgres {
	t.Helper()
	p := newPostgres(t, settings)
	p.start()
	return p
}

// StartTLSPostgres is like StartPostgres, with TLS. The PEM files hold the server's certificate and
// its private key, and the authority that signs client certificates. Roles that a test creates must
// use TLS and their password. If clientCAFile is not "", they must also send a client certificate,
// which may have any name.
func StartTLSPostgres(t testing.TB, certFile, keyFile, clientCAFile string, settings ...string) *Postgres {
	t.Helper()
	p := newPostgres(t, append([]string{"ssl=on"}, settings...))
	p.copyFile(certFile, "data/server.crt")
	p.copyFile(keyFile, "data/server.key")
	rule := "hostssl all all all scram-sha-256"
	if clientCAFile != "" {
		p.copyFile(clientCAFile, "data/clients.crt")
		p.must(p.postgres.Files.Configure("ssl_ca_file=clients.crt"))
		rule += " clientcert=verify-ca"
	}
	p.must(p.postgres.writeAccessRule(rule))
	p.start()
	return p
}

// writeAccessRule writes pg_hba.conf. The rule applies to all roles except the superuser.
func (p *PostgresProcess) writeAccessRule(rule string) error {
	const superuser = "host all,replication " + localpg.User + " all trust\n"
	return p.Files.WriteFile("data/pg_hba.conf", []byte(superuser+rule+"\n"))
}

func newPostgres(t testing.TB, settings []string) *Postgres {
	t.Helper()
	NeedPostgres(t)
	process, err := NewPostgres("postgres", testenv.FreeAddress(t), settings...)
	if err != nil {
		t.Fatal(err)
	}
	return ownPostgres(t, process)
}

// ownPostgres removes the server when the test ends.
func ownPostgres(t testing.TB, process *PostgresProcess) *Postgres {
	t.Cleanup(func() {
		if err := process.Remove(); err != nil {
			t.Error(err)
		}
	})
	return &Postgres{
		Server:   &Server{Addr: process.Addr, Dir: process.Files.Path, t: t, process: process.Process},
		Database: &Database{Name: localpg.User, Schema: "gopush", t: t, addr: process.Addr},
		t:        t, postgres: process,
	}
}

func (p *Postgres) start() {
	p.t.Helper()
	p.must(p.postgres.Start(context.Background()))
}

func (p *Postgres) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *Postgres) copyFile(from, to string) {
	p.t.Helper()
	content, err := os.ReadFile(from)
	p.must(err)
	p.must(p.postgres.Files.WriteFile(to, content))
}

// Stop shuts the server down in an orderly way, as "pg_ctl stop" does. Restart starts it again.
func (p *Postgres) Stop() {
	p.t.Helper()
	p.must(p.postgres.Signal(os.Interrupt))
	p.must(p.postgres.Wait())
}

// Set changes a setting with ALTER SYSTEM, and waits until the server has reloaded its settings.
func (p *Postgres) Set(name, value string) {
	p.t.Helper()
	p.must(p.postgres.Set(context.Background(), name, value))
}

// StartStandby starts an asynchronous standby from a base backup of p, and waits until it streams.
// It has the settings that p was started with.
func (p *Postgres) StartStandby() *Postgres {
	p.t.Helper()
	addr := testenv.FreeAddress(p.t)
	_, port, _ := net.SplitHostPort(addr)
	process, err := newEmptyPostgres("standby"+port, addr)
	p.must(err)
	standby := ownPostgres(p.t, process)
	p.must(process.CopyFrom(context.Background(), p.postgres))
	standby.start()
	p.must(p.postgres.WaitForStandby(context.Background(), process.Name, "async"))
	return standby
}

// StartSyncStandby is like StartStandby, but every commit on p then waits for the standby.
func (p *Postgres) StartSyncStandby() *Postgres {
	p.t.Helper()
	standby := p.StartStandby()
	p.Set("synchronous_standby_names", standby.postgres.Name)
	p.must(p.postgres.WaitForStandby(context.Background(), standby.postgres.Name, "sync"))
	// Commits begin to wait only when the checkpointer has read the setting, too. It does so before
	// it makes the next checkpoint.
	p.Exec("CHECKPOINT")
	return standby
}

// CatchUp waits until the standby p has applied everything that primary has committed.
func (p *Postgres) CatchUp(primary *Postgres) {
	p.t.Helper()
	p.must(p.postgres.CatchUp(context.Background(), primary.postgres))
}

// Detach disconnects the standby p from its primary for good, so that it misses all later commits.
func (p *Postgres) Detach() {
	p.t.Helper()
	p.Set("primary_conninfo", "")
	p.WaitFor("SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'walreceiver')")
}

// Promote turns the standby p into a primary without a synchronous standby, and waits until it
// accepts writes. It does not stop the former primary.
func (p *Postgres) Promote() {
	p.t.Helper()
	p.must(p.postgres.Promote(context.Background()))
}

// PostgresURL returns a URL for the superuser that names all the servers.
func PostgresURL(servers ...*Postgres) string {
	var addrs []string
	for _, s := range servers {
		addrs = append(addrs, s.Addr)
	}
	return localpg.URL(addrs...)
}
