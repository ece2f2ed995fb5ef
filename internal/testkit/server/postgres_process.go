package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"gopush/internal/base/sleep"
	"gopush/internal/cli/localpg"
	"gopush/internal/testkit/testenv"
)

// PostgresVariable names the environment variable that holds the directory of the PostgreSQL
// programs to use, such as initdb. If the variable is not set, tests use localpg.FindPrograms.
// The name has no GOPUSH_ prefix, because a node refuses such a variable unless it is a setting.
const PostgresVariable = "TEST_POSTGRES_BIN"

// NeedPostgres declares that the test needs PostgreSQL, and returns the directory of its programs.
func NeedPostgres(t testing.TB) (programs string) {
	t.Helper()
	testenv.Need(t, "PostgreSQL", func() (err error) {
		programs, err = postgresPrograms()
		return err
	})
	return programs
}

func postgresPrograms() (string, error) {
	if dir := os.Getenv(PostgresVariable); dir != "" {
		return dir, nil
	}
	return localpg.FindPrograms()
}

func newPostgresDir() (*localpg.Dir, error) {
	programs, err := postgresPrograms()
	if err != nil {
		return nil, err
	}
	return localpg.NewDir(programs, "")
}

// postgresTemplate returns a data directory that is created once, because a copy is much cheaper
// than initdb. The directory is removed when the test binary exits.
var postgresTemplate = sync.OnceValues(func() (*localpg.Dir, error) {
	dir, err := newPostgresDir()
	if err != nil {
		return nil, err
	}
	// Small segments of the write-ahead log make copies and base backups cheaper.
	if err := dir.Init(context.Background(), "--wal-segsize", "1"); err != nil {
		return nil, err
	}
	return dir, dir.Configure("fsync=off", "shared_buffers=16MB", "max_connections=200", "jit=off",
		"dynamic_shared_memory_type=mmap", "wal_init_zero=off", "wal_keep_size=256MB",
		"max_wal_size=1GB", "wal_retrieve_retry_interval=100ms")
})

// PostgresProcess is a PostgreSQL server with its files. Kill, Pause and Resume apply to all its
// processes.
type PostgresProcess struct {
	*Process
	Addr  string
	Files *localpg.Dir
}

// NewPostgres returns a server that listens on addr once it is started. The settings are the same
// as for StartPostgres. The caller must call Remove.
func NewPostgres(name, addr string, settings ...string) (*PostgresProcess, error) {
	template, err := postgresTemplate()
	if err != nil {
		return nil, err
	}
	p, err := newEmptyPostgres(name, addr)
	if err != nil {
		return nil, err
	}
	err = p.Files.CopyData(template)
	if err == nil {
		err = errors.Join(p.Files.Configure(settings...), p.writeAccessRule("host all all all scram-sha-256"))
	}
	if err != nil {
		return nil, errors.Join(err, p.Remove())
	}
	return p, nil
}

func newEmptyPostgres(name, addr string) (*PostgresProcess, error) {
	dir, err := newPostgresDir()
	if err != nil {
		return nil, err
	}
	p := &PostgresProcess{Addr: addr, Files: dir}
	p.Process = &Process{
		Name: name, Log: filepath.Join(dir.Path, "postgres.log"), isPostgres: true,
		Command: func() *exec.Cmd { return dir.Server(addr) },
		Ready: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, probeTimeout)
			defer cancel()
			return p.Exec(ctx, "SELECT")
		},
	}
	return p, nil
}

// Remove kills the server and deletes its files.
func (p *PostgresProcess) Remove() error {
	p.Kill()
	return p.Files.Remove()
}

// Exec runs a statement as the superuser, on a new connection.
func (p *PostgresProcess) Exec(ctx context.Context, sql string) error {
	return withConn(ctx, localpg.URL(p.Addr), func(c *pgx.Conn) error {
		_, err := c.Exec(ctx, sql)
		return err
	})
}

// WaitFor repeats a query until it returns true, or ctx ends.
func (p *PostgresProcess) WaitFor(ctx context.Context, sql string, args ...any) error {
	return WaitForQuery(ctx, localpg.URL(p.Addr), sql, args...)
}

// Set changes a setting of the running server, and waits until new connections have the value.
func (p *PostgresProcess) Set(ctx context.Context, name, value string) error {
	return withConn(ctx, localpg.URL(p.Addr), func(c *pgx.Conn) error {
		var loaded string
		_, err := c.Exec(ctx, "ALTER SYSTEM SET "+name+" = $1", pgx.QueryExecModeSimpleProtocol, value)
		if err == nil {
			err = c.QueryRow(ctx, "SELECT pg_conf_load_time()::text, pg_reload_conf()").Scan(&loaded, nil)
		}
		if err != nil {
			return fmt.Errorf("set %s on %s: %w", name, p.Name, err)
		}
		return p.WaitFor(ctx, "SELECT pg_conf_load_time() > $1::text::timestamptz", loaded)
	})
}

// CopyFrom replaces the files of p, which must not be running, with a base backup of primary. When
// p starts, it is a standby of primary. Its application name is its Name.
func (p *PostgresProcess) CopyFrom(ctx context.Context, primary *PostgresProcess) error {
	if err := os.RemoveAll(p.Files.Data()); err != nil {
		return err
	}
	err := p.Files.Run(ctx, "pg_basebackup", "--dbname", localpg.URL(primary.Addr), "--pgdata", p.Files.Data(),
		"--checkpoint", "fast", "--no-sync", "--no-manifest")
	if err != nil {
		return err
	}
	return errors.Join(
		p.Files.WriteFile("data/standby.signal", nil),
		p.Files.WriteFile("data/postgresql.auto.conf", nil), // Forget what Set did on the primary.
		p.Files.Configure("primary_conninfo="+primary.connInfo(p.Name)))
}

// connInfo returns the value of primary_conninfo for a standby of p.
func (p *PostgresProcess) connInfo(standby string) string {
	host, port, _ := net.SplitHostPort(p.Addr)
	return fmt.Sprintf("host=%s port=%s user=%s sslmode=disable application_name=%s", host, port, localpg.User, standby)
}

// WaitForStandby waits until the named standby streams from p. The state is "sync" or "async".
func (p *PostgresProcess) WaitForStandby(ctx context.Context, name, state string) error {
	return p.WaitFor(ctx, `SELECT EXISTS (SELECT FROM pg_stat_replication
		WHERE application_name = $1 AND state = 'streaming' AND sync_state = $2)`, name, state)
}

// CatchUp waits until the standby p has applied everything that primary has committed.
func (p *PostgresProcess) CatchUp(ctx context.Context, primary *PostgresProcess) error {
	return withConn(ctx, localpg.URL(primary.Addr), func(c *pgx.Conn) error {
		var position string
		if err := c.QueryRow(ctx, "SELECT pg_current_wal_lsn()::text").Scan(&position); err != nil {
			return err
		}
		return p.WaitFor(ctx, "SELECT pg_last_wal_replay_lsn() >= $1::text::pg_lsn", position)
	})
}

// Promote turns a standby into a primary, and waits until it accepts writes.
func (p *PostgresProcess) Promote(ctx context.Context) error {
	if err := p.Exec(ctx, "SELECT pg_promote(wait => false)"); err != nil {
		return fmt.Errorf("promote %s: %w", p.Name, err)
	}
	return p.WaitFor(ctx, "SELECT NOT pg_is_in_recovery()")
}

func withConn(ctx context.Context, url string, use func(*pgx.Conn) error) error {
	c, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer c.Close(ctx)
	return use(c)
}

// WaitForQuery connects to url and repeats a query until it returns true. It gives up at the
// deadline of ctx, by default after a minute.
func WaitForQuery(ctx context.Context, url, sql string, args ...any) error {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	err := withConn(ctx, url, func(c *pgx.Conn) error {
		for {
			var done *bool
			if err := c.QueryRow(ctx, sql, args...).Scan(&done); err != nil && !errors.Is(err, pgx.ErrNoRows) {
				return err
			}
			if done != nil && *done {
				return nil
			}
			if sleep.For(ctx, 2*pollInterval) != nil {
				return ctx.Err()
			}
		}
	})
	if err != nil {
		return fmt.Errorf("wait for %q: %w", sql, err)
	}
	return nil
}
