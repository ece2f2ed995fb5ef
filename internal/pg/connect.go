package pg

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"
	"github.com/jackc/pgx/v5/pgxpool"

	"gopush/internal/store"
)

const (
	// oldestVersion is the oldest supported major version of PostgreSQL.
	oldestVersion = 15

	// connectTimeout is the default of connect_timeout, which applies to each host of the URL.
	connectTimeout = 3 * time.Second

	// cancelGrace is how long a statement may go on after its context has ended. Interrupting a
	// statement costs its connection, and most statements end within this time.
	cancelGrace = 100 * time.Millisecond

	// deadPeerTimeout is how long the server's machine may leave packets unacknowledged before the
	// connection counts as broken. A machine that loses power does not close its connections.
	deadPeerTimeout = 10 * time.Second
)

// CheckURL returns an error if url cannot be used. It reads the certificate files that url names.
// The error does not contain the password.
func CheckURL(url string) error {
	_, err := parseURL(url)
	return err
}

func parseURL(url string) (*pgxpool.Config, error) {
	if hasStrayAt(url) {
		return nil, errors.New("not a valid PostgreSQL URL: percent-encode the characters @ / ? and # in the user, the password and the parameters, as %40 %2F %3F and %23")
	}
	c, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, describeParseError(err)
	}
	return c, nil
}

// hasStrayAt reports whether url has an @ that does not end its user and password. In such a URL, a
// part of the password could be taken for the host or the database, and errors would show it.
func hasStrayAt(url string) bool {
	if !strings.HasPrefix(url, "postgres://") && !strings.HasPrefix(url, "postgresql://") {
		return false
	}
	_, rest, _ := strings.Cut(url, "://")
	last := strings.LastIndex(rest, "@")
	return last >= 0 && strings.ContainsAny(rest[:last], "@/?#")
}

// describeParseError returns the reason of err without the URL. The driver quotes the URL, and
// cannot always find the password in a malformed one.
func describeParseError(err error) error {
	if file, ok := errors.AsType[*os.PathError](err); ok {
		return fmt.Errorf("cannot read a file that the PostgreSQL URL names: %w", file)
	}
	if parse, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		bare := *parse
		bare.ConnString = ""
		_, reason, _ := strings.Cut(bare.Error(), ": ")
		if !strings.HasPrefix(reason, "failed to configure TLS") {
			reason, _, _ = strings.Cut(reason, " (") // the details may quote a part of the URL
		}
		return fmt.Errorf("not a valid PostgreSQL URL: %s; the form is postgres://HOST:5432/DATABASE?user=USER", reason)
	}
	return errors.New("not a valid PostgreSQL URL")
}

func (db *DB) poolConfig() (*pgxpool.Config, error) {
	c, err := parseURL(db.config.URL)
	if err != nil {
		return nil, err
	}
	c.MaxConns = int32(db.config.MaxConnections)
	c.MaxConnLifetimeJitter = c.MaxConnLifetime / 4
	c.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false } // see acquire
	c.BeforeConnect = db.beforeConnect
	c.AfterConnect = db.afterConnect

	conn := c.ConnConfig
	if !strings.Contains(db.config.URL, "default_query_exec_mode") {
		// Named prepared statements belong to a session, which a pooler does not keep.
		conn.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	}
	if conn.ValidateConnect == nil {
		conn.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	if conn.ConnectTimeout == 0 {
		conn.ConnectTimeout = connectTimeout
	}
	if conn.RuntimeParams["application_name"] == "" {
		conn.RuntimeParams["application_name"] = "gopush"
	}
	conn.RuntimeParams["client_encoding"] = "UTF8"
	dialer := &net.Dialer{
		Timeout:         conn.ConnectTimeout,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: deadPeerTimeout / 2, Interval: time.Second, Count: 5},
		Control:         limitRetransmission,
	}
	conn.DialFunc = dialer.DialContext
	conn.OnNotice = noteCancelledWait
	conn.BuildContextWatcherHandler = func(c *pgconn.PgConn) ctxwatch.Handler {
		return &pgconn.DeadlineContextWatcherHandler{Conn: c.Conn(), DeadlineDelay: cancelGrace}
	}
	return c, nil
}

// beforeConnect completes c, which is a copy for one new connection.
func (db *DB) beforeConnect(_ context.Context, c *pgx.ConnConfig) error {
	if db.config.Password != nil {
		if password := db.config.Password(); password != "" {
			c.Password = password
		}
	}
	db.hosts.preferLast(&c.Config)
	return nil
}

func (db *DB) afterConnect(_ context.Context, conn *pgx.Conn) error {
	if err := checkVersion(conn.PgConn().ParameterStatus("server_version")); err != nil {
		return err
	}
	db.hosts.remember(conn.PgConn().Conn())
	return nil
}

// checkVersion takes a version such as "15.4 (Debian 15.4-1)" or "18beta1".
func checkVersion(version string) error {
	digits := strings.TrimSuffix(version, strings.TrimLeft(version, "0123456789"))
	if major, err := strconv.Atoi(digits); err == nil && major < oldestVersion {
		return fmt.Errorf("%w: the server is PostgreSQL %s, and gopush needs %d or later", store.ErrIncompatible, version, oldestVersion)
	}
	return nil
}
