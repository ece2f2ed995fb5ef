// Package pg connects to PostgreSQL for the message store and the transactional outbox. It manages
// the connection pool, determines whether a failed write may have been applied, and migrates the
// schema.
//
// Behind a connection pooler, the package keeps no session state, so it works with PgBouncer in
// transaction mode. A read or a write normally takes one round trip. It takes more if the
// connection has not run the statement before, or has been idle and is pinged first.
//
// All SQL is written with the prefix "gopush." before the names of tables and functions. The
// package replaces the prefix with the configured schema.
package pg

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/prometheus/client_golang/prometheus"
)

// Defaults for the fields of [Config].
const (
	DefaultMaxConnections = 16
	DefaultTimeout        = 30 * time.Second
)

// Config describes how to reach a database. Only URL is required.
type Config struct {
	// URL is a libpq connection URL or keyword string. It may name several hosts.
	URL string

	// Password is called for each new connection. A result other than "" replaces the URL's
	// password.
	Password func() string

	// Schema holds the tables and functions. The default is [DefaultSchema].
	Schema Schema

	// MaxConnections is the size of the pool.
	MaxConnections int

	// Timeout limits each call whose context has no deadline.
	Timeout time.Duration

	// MaxPause is how long a call repeats its attempts to connect while the server is silent.
	MaxPause time.Duration

	// Log receives the warnings for operators that gopush's SQL raises. The default is no log.
	Log *slog.Logger

	// OnOutage is called when the server reports that it shuts down, or a pooler that it has lost
	// the server. It must not block, and may be nil.
	OnOutage func()
}

// DB is a pool of connections to the primary server. It is safe for concurrent use.
type DB struct {
	config Config
	pool   *pgxpool.Pool
	state  *poolState
	hosts  *hosts
	gate   *gate
	main   *DB // the pool that shrinks if the server refuses a connection; see Separate

	needsBegin atomic.Bool // the server's default isolation level is not READ COMMITTED

	intercept RunFunc // replaces Run if it is not nil
}

// Open checks the configuration and returns a pool. It does not connect.
func Open(c Config) (*DB, error) {
	c.Schema = cmp.Or(c.Schema, DefaultSchema)
	c.MaxConnections = cmp.Or(c.MaxConnections, DefaultMaxConnections)
	c.Timeout = cmp.Or(c.Timeout, DefaultTimeout)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	if err := c.Schema.Check(); err != nil {
		return nil, err
	}
	db := &DB{config: c, hosts: new(hosts), gate: newGate(c.MaxConnections)}
	db.state = &poolState{spare: make(chan *pgxpool.Conn)}
	db.main = db
	poolConfig, err := db.poolConfig()
	if err != nil {
		return nil, err
	}
	if db.pool, err = pgxpool.NewWithConfig(context.Background(), poolConfig); err != nil {
		return nil, fmt.Errorf("create the PostgreSQL pool: %w", err)
	}
	return db, nil
}

// Separate returns a second DB for the same database, with its own pool of n connections, for work
// that must not wait for a busy pool. If the server has no connection for it, db gives up some of
// its own. The caller closes the result.
func (db *DB) Separate(n int) (*DB, error) {
	c := db.config
	c.MaxConnections = n
	separate, err := Open(c)
	if err == nil {
		separate.main = db.main
	}
	return separate, err
}

// Resize sets the size of the pool to n, which must be between 1 and Config.MaxConnections, and
// reports whether the size has changed. Surplus connections are closed as soon as they are idle.
func (db *DB) Resize(n int) bool {
	hasChanged := db.gate.resize(n)
	if hasChanged {
		db.closeSurplus()
	}
	return hasChanged
}

// Close waits for the calls in progress, and closes all connections.
func (db *DB) Close() { db.pool.Close() }

// Reset closes all connections. A connection that is in use is closed when its call ends.
func (db *DB) Reset() {
	db.state.resets.Add(1)
	db.pool.Reset()
}

// Schema returns the configured schema.
func (db *DB) Schema() Schema { return db.config.Schema }

// Stats describes the use of a pool.
type Stats struct {
	InUse, Max int           // connections
	Opened     int64         // attempts to open a connection
	Waited     time.Duration // total time for which calls have waited for a connection
}

// Stats returns the current use of the pool.
func (db *DB) Stats() Stats {
	s := db.pool.Stat()
	return Stats{
		InUse:  int(s.AcquiredConns()),
		Max:    db.gate.currentSize(),
		Opened: db.state.opened.Load(),
		Waited: s.EmptyAcquireWaitTime() + time.Duration(db.gate.waited.Load()),
	}
}

// limit gives ctx the default timeout if it has no deadline.
func (db *DB) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, db.config.Timeout)
}

// RegisterMetrics registers the metrics of the pool. Only one DB may use each registry.
func (db *DB) RegisterMetrics(reg prometheus.Registerer) {
	reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_postgres_connections_in_use",
			Help: "Connections to PostgreSQL on which the store is running a statement.",
		}, func() float64 { return float64(db.Stats().InUse) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_postgres_connections_max",
			Help: "The setting postgres.max_connections, or the size that the node has chosen if that setting is 0.",
		}, func() float64 { return float64(db.Stats().Max) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "gopush_postgres_connects_total",
			Help: "Attempts of the store to open a connection to PostgreSQL. If this grows quickly, connections fail or statements time out.",
		}, func() float64 { return float64(db.Stats().Opened) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "gopush_postgres_connection_wait_seconds_total",
			Help: "Time for which the store has waited for a free connection to PostgreSQL. If this grows while the database is not busy, raise postgres.max_connections.",
		}, func() float64 { return db.Stats().Waited.Seconds() }))
}

// WithPatience returns c with connections that survive if the server takes no data for the given
// time. A tcp_user_timeout in the URL takes precedence.
func (c Config) WithPatience(d time.Duration) Config {
	parameter := fmt.Sprint("tcp_user_timeout=", d.Milliseconds())
	switch {
	case strings.Contains(c.URL, "tcp_user_timeout"):
	case !hasScheme(c.URL):
		c.URL = parameter + " " + c.URL
	case strings.Contains(c.URL, "?"):
		c.URL = strings.Replace(c.URL, "?", "?"+parameter+"&", 1)
		c.URL = strings.TrimRight(c.URL, "&")
	default:
		c.URL += "?" + parameter
	}
	return c
}
