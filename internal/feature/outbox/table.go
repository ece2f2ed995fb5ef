package outbox

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// The relay reads rows in pages. A page ends when it reaches either limit, so the relay holds at
// most pageBytes plus one message in memory.
const (
	pageRows  = 1000
	pageBytes = 4 << 20
)

// table calls the SQL functions in the directory sql, where they are described.
type table struct{ db *pg.DB }

// snapshot is a PostgreSQL snapshot: it records which transactions had ended at some moment. In the
// zero value, no transaction had ended.
type snapshot struct {
	text *string // a pg_snapshot
	// server is the time at which the server last started or recovered from a crash. Snapshots with
	// different times are not comparable, because transaction IDs may have been reused.
	server *time.Time
}

// span selects the rows that are visible in a snapshot, and have an ID from first to last.
type span struct {
	snapshot
	first, last int64
	// onlyOvertakers narrows the span to the rows that may overtake less urgent ones.
	onlyOvertakers bool
}

func (s *span) isEmpty() bool { return s.first == 0 && s.last == 0 }

// row is a message in the outbox.
type row struct {
	id                int64
	idem              [16]byte
	created           time.Time // by the clock of this node
	problem           string    // why the row can never be pushed; if it is set, the content is missing
	key               string
	payload           []byte
	expire, wakeAfter *int64 // in milliseconds; nil if the key's namespace decides
	priority          message.Priority
	meta              *message.Meta
	schedule          *message.Schedule
	result            *message.Result // of the latest push; nil before the first
}

// finishedRow identifies a row that was pushed or rejected, and must be deleted from the outbox.
type finishedRow struct {
	id     int64
	idem   [16]byte
	reason string // why the row was rejected; empty if it was pushed
}

// begin starts a pass. It returns a span with all rows that were committed since the snapshot seen.
// These rows are durable: they survive a crash of the database, and a failover to a synchronous
// standby.
func (t table) begin(ctx context.Context, seen snapshot) (s span, err error) {
	err = t.write(ctx, pg.Into(&s.text, &s.server, &s.first, &s.last),
		"SELECT snapshot::text, server, first_id, last_id FROM gopush.outbox_begin_v1($1::text::pg_snapshot, $2)", seen.text, seen.server)
	return s, err
}

// peek reports whether begin may find rows. The server's reply is a tenth of the size of its reply
// to begin. The query runs at the default isolation level. If that is SERIALIZABLE, peek returns
// true without reading the table; the method read explains why.
func (t table) peek(ctx context.Context, seen snapshot) (mayHaveRows bool, err error) {
	const sql = `SELECT WHERE CASE current_setting('transaction_isolation') WHEN 'serializable' THEN true
		ELSE set_config('synchronous_commit', 'off', true) IS NOT NULL AND EXISTS (
			SELECT FROM gopush.outbox_begin_v1($1::text::pg_snapshot, $2) WHERE first_id <> 0 OR last_id <> 0 OR server <> $2) END`
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err = t.db.Read(ctx, func(pgx.Rows) error {
		mayHaveRows = true
		return nil
	}, sql, seen.text, seen.server)
	return mayHaveRows, describe(err)
}

// read returns the first page of rows in s, skipping the rows of the blocked keys. It advances s
// past that page.
func (t table) read(ctx context.Context, s *span, blocked map[string]bool) (page []*row, err error) {
	skipped := slices.AppendSeq([]string{}, maps.Keys(blocked))
	// The query changes nothing, but it goes through write, which sets READ COMMITTED. A plain read
	// would use the database's default isolation level. At SERIALIZABLE, reading the outbox could
	// cause serialization failures in the app's transactions.
	err = t.write(ctx, func(rows pgx.Rows) error {
		r, err := scanRow(rows)
		page = append(page, r)
		return err
	}, "SELECT * FROM gopush.outbox_read_v2($1::text::pg_snapshot, $2, $3, $4, $5, $6, $7, $8)",
		s.text, s.server, s.first, s.last, skipped, pageRows, pageBytes, s.onlyOvertakers)
	if err != nil {
		return nil, err
	}
	if len(page) > 0 && page[len(page)-1].id < s.last {
		s.first = page[len(page)-1].id + 1
	} else {
		s.first, s.last = 0, 0
	}
	return page, nil
}

func scanRow(rows pgx.Rows) (*row, error) {
	r := new(row)
	var age int64
	var key, tags []byte
	if err := rows.Scan(&r.id, &r.idem, &age, &r.problem, &key, &r.payload, &r.expire, &r.wakeAfter, &tags); err != nil {
		return nil, err
	}
	r.key, r.created = string(key), time.Now().Add(-time.Duration(age)*time.Millisecond)
	if tags != nil {
		if err := r.parseOptions(tags); err != nil {
			r.problem = "bad tags: " + err.Error()
		}
	}
	return r, nil
}

func (t table) remove(ctx context.Context, rows []finishedRow) error {
	var ids []int64
	var idems, rejected [][16]byte
	var reasons []string
	for _, r := range rows {
		ids, idems = append(ids, r.id), append(idems, r.idem)
		if r.reason != "" {
			rejected, reasons = append(rejected, r.idem), append(reasons, r.reason)
		}
	}
	return t.write(ctx, nil, "SELECT gopush.outbox_remove_v1($1, $2, $3, $4)", ids, idems, rejected, reasons)
}

// claim takes or renews the lease. If a node with a different store holds the lease, claim returns
// that node's name as rival. Otherwise it returns the number of rows in outbox_rejected.
func (t table) claim(ctx context.Context, identity, node string, l Limits) (rival *string, rejectedRows int64, err error) {
	err = t.write(ctx, pg.Into(&rival, &rejectedRows), "SELECT rival r, rejected_rows n FROM gopush.outbox_claim_v1($1, $2, $3, $4, $5, $6, $7)",
		identity, node, leaseDuration, keepRejected, l.MaxKeyBytes, l.MaxMessageBytes, l.ReservedKey)
	return rival, rejectedRows, err
}

func (t table) release(ctx context.Context, identity, node string) error {
	return t.write(ctx, nil, "UPDATE gopush.outbox_reader SET expires = '-infinity' WHERE store = $1 AND node = $2", identity, node)
}

func (t table) write(ctx context.Context, scan func(pgx.Rows) error, sql string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return describe(t.db.Write(ctx, scan, sql, args...))
}

// describe adds advice for the operator to a database error. It also removes the text of
// store.ErrUnavailable, which package pg adds. That text would be misleading here, because the
// node's store may not be in this database.
// The advice for missing rights creates only the outbox, and not the tables of the store.
func describe(err error) error {
	if err == nil {
		return nil
	}
	text := strings.Replace(pg.AddHint(err).Error(), store.ErrUnavailable.Error()+": ", "", 1)
	return errors.New(strings.Replace(text, "gopush postgres sql --node-role", "gopush postgres sql --parts outbox --node-role", 1))
}
