package server

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"gopush/internal/cli/localpg"
	"gopush/internal/testkit/testenv"
)

// PgBouncer is a connection pooler that belongs to a test. It has the methods of a Server, and
// those of the Database behind it. Its URL leads through the pooler.
type PgBouncer struct {
	*Server
	*Database
}

// StartPgBouncer starts PgBouncer in transaction mode in front of db, which is a *Database or a
// *Postgres. The settings are further lines of its configuration, such as "default_pool_size=1".
// Only the superuser can log in. Transactions take turns on the server connections, so a client
// that relies on session state fails soon.
func StartPgBouncer(t testing.TB, db interface{ database() *Database }, settings ...string) *PgBouncer {
	t.Helper()
	program := testenv.Program(t, "pgbouncer")
	dir, err := newPostgresDir() // Like PostgreSQL, PgBouncer refuses to run as root.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Remove() })
	s := start(t, func(addr, logDir string) *Process {
		for name, content := range map[string]string{
			"pgbouncer.ini": pgBouncerConfig(addr, db.database().addr, settings),
			"users.txt":     fmt.Sprintf("%q \"\"\n", localpg.User),
		} {
			if err := dir.WriteFile(name, []byte(content)); err != nil {
				t.Fatal(err)
			}
		}
		return &Process{
			Name: "pgbouncer", Log: filepath.Join(logDir, "pgbouncer.log"),
			Command: func() *exec.Cmd { return dir.Command(context.Background(), program, "pgbouncer.ini") },
			Ready: func(ctx context.Context) error {
				return withConn(ctx, localpg.URL(addr), func(c *pgx.Conn) error { return c.Ping(ctx) })
			},
		}
	})
	return &PgBouncer{Server: s, Database: db.database().Via(s.Addr)}
}

func (d *Database) database() *Database { return d }

func pgBouncerConfig(addr, serverAddr string, settings []string) string {
	host, port, _ := net.SplitHostPort(addr)
	serverHost, serverPort, _ := net.SplitHostPort(serverAddr)
	return fmt.Sprintf(`[databases]
* = host=%s port=%s
[pgbouncer]
listen_addr = %s
listen_port = %s
unix_socket_dir =
auth_type = trust
auth_file = users.txt
pool_mode = transaction
server_round_robin = 1
server_login_retry = 1
max_client_conn = 500
%s
`, serverHost, serverPort, host, port, strings.Join(settings, "\n"))
}
