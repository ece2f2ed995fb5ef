package server

import (
	"context"
	"crypto/rand"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"gopush/internal/cli/localpg"
	"gopush/internal/testkit/testenv"
)

// Database is a test's access to a PostgreSQL database. Its methods fail the test on an error.
type Database struct {
	Name   string // the name of the database
	Schema string // the name of a schema that no other test uses; the schema is not created

	t    testing.TB
	addr string
}

// SharedPostgres returns a database on a server that all tests of the package share. The test must
// keep to the result's Schema, or call NewDatabase. The server starts at the first call, and is
// removed when the test binary exits.
func SharedPostgres(t testing.TB) *Database {
	t.Helper()
	NeedPostgres(t)
	p, err := sharedPostgres()
	if err != nil {
		t.Fatal(err)
	}
	return &Database{Name: localpg.User, Schema: UniqueName(), t: t, addr: p.Addr}
}

var sharedPostgres = sync.OnceValues(func() (*PostgresProcess, error) {
	addr, _, err := testenv.ReserveAddress() // The port stays reserved until the test binary exits.
	if err != nil {
		return nil, err
	}
	p, err := NewPostgres("postgres", addr, "max_connections=500", "shared_buffers=64MB")
	if err != nil {
		return nil, err
	}
	return p, p.Start(context.Background())
})

// UniqueName returns a new name for a schema, a database or a role. It needs no quotes in SQL.
func UniqueName() string { return "test_" + strings.ToLower(rand.Text()[:12]) }

// NewDatabase creates an empty database on the same server. Its Schema is "gopush".
func (d *Database) NewDatabase() *Database {
	d.t.Helper()
	name := UniqueName()
	d.Exec("CREATE DATABASE " + name)
	return &Database{Name: name, Schema: "gopush", t: d.t, addr: d.addr}
}

// URL returns the connection URL for the superuser. It ends with "?sslmode=disable", so further
// parameters can be appended with "&".
func (d *Database) URL() string { return d.URLFor(localpg.User, "") }

// URLFor is like URL for another role. The password may be "".
func (d *Database) URLFor(role, password string) string {
	u := url.URL{Scheme: "postgres", User: url.User(role), Host: d.addr, Path: d.Name, RawQuery: "sslmode=disable"}
	if password != "" {
		u.User = url.UserPassword(role, password)
	}
	return u.String()
}

// Address returns the server's host and port.
func (d *Database) Address() string { return d.addr }

// Via returns the same database at another address, such as that of a proxy.
func (d *Database) Via(addr string) *Database {
	return &Database{Name: d.Name, Schema: d.Schema, t: d.t, addr: addr}
}

// NewRole creates a role that can log in with the password and has no other rights. It returns the
// role's name.
func (d *Database) NewRole(password string) string {
	d.t.Helper()
	name := UniqueName()
	d.Exec("CREATE ROLE "+name+" LOGIN PASSWORD $1", pgx.QueryExecModeSimpleProtocol, password)
	return name
}

// Connect opens a connection as the superuser, and closes it when the test ends.
func (d *Database) Connect() *pgx.Conn {
	d.t.Helper()
	c, err := pgx.Connect(context.Background(), d.URL())
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// Exec runs SQL as the superuser, on a new connection. Without arguments, sql may hold several
// statements.
func (d *Database) Exec(sql string, args ...any) {
	d.t.Helper()
	d.run(sql, func(ctx context.Context, c *pgx.Conn) error {
		_, err := c.Exec(ctx, sql, args...)
		return err
	})
}

// Scan runs a query as the superuser, on a new connection, and reads its first row into dest.
func (d *Database) Scan(sql string, dest ...any) {
	d.t.Helper()
	d.run(sql, func(ctx context.Context, c *pgx.Conn) error { return c.QueryRow(ctx, sql).Scan(dest...) })
}

// WaitFor repeats a query until it returns true, for at most a minute.
func (d *Database) WaitFor(sql string, args ...any) {
	d.t.Helper()
	if err := WaitForQuery(context.Background(), d.URL(), sql, args...); err != nil {
		d.t.Fatal(err)
	}
}

func (d *Database) run(sql string, use func(context.Context, *pgx.Conn) error) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	if err := withConn(ctx, d.URL(), func(c *pgx.Conn) error { return use(ctx, c) }); err != nil {
		d.t.Fatalf("%s: %v", sql, err)
	}
}
