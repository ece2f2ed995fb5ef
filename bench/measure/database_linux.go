package measure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/internal/cli/freeport"
	"gopush/internal/cli/localpg"
)

// database is a PostgreSQL server that a measurement has started. Its methods connect directly, not
// through the proxy that simulates network delay.
type database struct{ url string }

// baselineTable creates the table that an application would use instead of gopush. Inserts into it
// are the baseline with which pushes are compared. Its primary key lets the application read the
// messages of a key in order.
const baselineTable = `
	CREATE TABLE app_messages (
		key text, id bigint GENERATED ALWAYS AS IDENTITY, created timestamptz NOT NULL DEFAULT now(),
		payload bytea NOT NULL, PRIMARY KEY (key, id))`

// startDatabase starts a PostgreSQL server in a temporary directory.
func startDatabase(ctx context.Context) (*database, *process, error) {
	addrs, release, err := freeport.Reserve(1)
	if err != nil {
		return nil, nil, err
	}
	defer release()

	programs, err := localpg.FindPrograms()
	if err != nil {
		return nil, nil, err
	}
	dir, err := localpg.NewDir(programs, "")
	if err != nil {
		return nil, nil, err
	}
	p, err := launchPostgres(ctx, dir, addrs[0])
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("start PostgreSQL: %w", err), dir.Remove())
	}
	d := &database{url: localpg.URL(p.Public)}
	err = WaitUntilReady(p.exited, func() bool { return d.exec(ctx, "SELECT") == nil })
	if err == nil {
		err = d.exec(ctx, baselineTable)
	}
	if err != nil {
		log, _ := os.ReadFile(filepath.Join(dir.Path, "log"))
		p.stop()
		return nil, nil, fmt.Errorf("start PostgreSQL: %w; it said: %s", err, log)
	}
	return d, p, nil
}

// launchPostgres creates a database in dir and runs its server. Commits are durable, and the memory
// and the WAL have the sizes that a small production server would have. Stopping the process also
// removes dir.
func launchPostgres(ctx context.Context, dir *localpg.Dir, addr string) (*process, error) {
	if err := dir.Init(ctx); err != nil {
		return nil, err
	}
	err := dir.Configure("fsync=on", "synchronous_commit=on", "max_connections=200",
		"shared_buffers=2GB", "work_mem=64MB", "maintenance_work_mem=256MB",
		"max_wal_size=8GB", "checkpoint_timeout=15min")
	if err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir.Path, "log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd := dir.Server(addr)
	cmd.Stdout, cmd.Stderr = log, log
	exited, stop, err := Launch(ctx, cmd)
	if err != nil {
		return nil, err
	}
	target := Target{Public: addr, PID: cmd.Process.Pid, forks: true}
	return &process{Target: target, exited: exited, stop: func() {
		dir.Remove()
		stop()
	}}, nil
}

// withConn calls use with a new connection.
func (d *database) withConn(ctx context.Context, use func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(ctx, d.url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return use(conn)
}

func (d *database) exec(ctx context.Context, sql string, args ...any) error {
	return d.withConn(ctx, func(conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, sql, args...)
		return err
	})
}

// countMessages compares the number of stored messages of each key with the expected number.
func (d *database) countMessages(ctx context.Context, keys []stream) (tally Tally, err error) {
	const query = `
		SELECT k.key, m.n FROM gopush.keys k
		JOIN (SELECT key_id, count(*) AS n FROM gopush.messages GROUP BY key_id) m
		ON m.key_id = k.id`
	found := make(map[string]int, len(keys))
	err = d.withConn(ctx, func(conn *pgx.Conn) error {
		var key []byte
		var n int
		rows, _ := conn.Query(ctx, query) // ForEachRow returns the error.
		_, err := pgx.ForEachRow(rows, []any{&key, &n}, func() error {
			found[string(key)] = n
			return nil
		})
		return err
	})
	for _, want := range keys {
		tally.add(want.compare(found[want.name]))
	}
	return tally, err
}

// pingPostgres returns the median time of some empty queries.
func pingPostgres(ctx context.Context, url string) (time.Duration, error) {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return 0, err
	}
	defer conn.Close(ctx)
	return medianTime(func() error { return conn.Ping(ctx) })
}

// sqlWriter stores each batch with one prepared statement in an implicit transaction, which takes
// one round trip.
type sqlWriter struct {
	conn *pgx.Conn
	sql  string
	args func(batch []push) []any
}

func (w *sqlWriter) store(ctx context.Context, batch []push) error {
	_, err := w.conn.Exec(ctx, w.sql, w.args(batch)...)
	return err
}

func (w *sqlWriter) close() { w.conn.Close(context.Background()) }

// connectInserter returns a writer that inserts batches into app_messages. The writer connects
// through the delay proxy, if there is one.
func (s *sharedStore) connectInserter(ctx context.Context) (writer, error) {
	const insert = "INSERT INTO app_messages (key, payload) SELECT * FROM unnest($1::text[], $2::bytea[])"
	conn, err := pgx.Connect(ctx, s.address)
	var keys []string
	var payloads [][]byte
	return &sqlWriter{conn, insert, func(batch []push) []any {
		keys, payloads = keys[:0], payloads[:0]
		for _, p := range batch {
			keys, payloads = append(keys, p.key), append(payloads, p.payload)
		}
		return []any{keys, payloads}
	}}, err
}
