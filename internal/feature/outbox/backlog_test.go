package outbox_test

import (
	"context"
	"slices"
	"testing"

	"gopush/internal/feature/outbox"
	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A small transaction overtakes a large one, except on the keys that the large one has.
func TestSmallTransactionOvertakesBacklog(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.push('user-' || n, 'bulk') FROM generate_series(1, 3000) n")
	a.exec("SELECT gopush.push('user-3000', 'after'), gopush.push('other', 'small')")
	var pushed recorder
	a.startRelayWith(func(ctx context.Context, pushes []message.Push) []message.Result {
		if len(pushed.all()) == 0 { // The first page takes long enough to make this a backlog.
			a.db.Exec("SELECT pg_sleep(0.05)")
		}
		for _, p := range pushes {
			_ = pushed.record(p)
		}
		return a.hub.Publish(ctx, pushes)
	})
	a.waitUntilEmpty()
	a.expect("user-3000", "bulk", "after")
	if all := pushed.payloads(); len(all) != 3002 || slices.Index(all, "small") != 1000 {
		t.Errorf("the small transaction is number %d of %d pushes, want 1000 of 3002", slices.Index(all, "small"), len(all))
	}
}

func TestRowInsertedByHandBlocksNothing(t *testing.T) {
	t.Parallel()
	shared := server.SharedPostgres(t)
	for _, encoding := range []string{"UTF8", "SQL_ASCII", "WIN1252"} {
		t.Run(encoding, func(t *testing.T) {
			t.Parallel()
			db := shared.Via(shared.Address())
			db.Name = server.UniqueName()
			shared.Exec("CREATE DATABASE " + db.Name + " TEMPLATE template0 ENCODING '" + encoding + "'")
			testRowsInsertedByHand(newAppOn(t, db), encoding)
		})
	}
}

func testRowsInsertedByHand(a *app, encoding string) {
	const idem = "'00000000-0000-0000-0000-000000000001'"
	bad := []string{
		`(key, payload, tags) VALUES ('k', 'x', '{"n": 1}')`,
		`(key, payload, tags) VALUES ('k', 'x', '["a"]')`,
		`(key, payload, tags) VALUES ('k', 'x', jsonb_build_object('a', repeat('x', 70000)))`,
		`(key, payload, expire) VALUES ('k', 'x', '178000000 years')`,
		`(key, payload, expire) VALUES ('k', 'x', '-1 hour')`,
		`(key, payload, wake_after) VALUES ('k', 'x', '178000000 years')`,
		`(key, payload) VALUES ('k', convert_to(repeat('x', 2000000), 'UTF8'))`,
		`(key, payload) VALUES (repeat('k', 100000), 'x')`,
		`(key, payload) VALUES (E'\n', 'x'), ('', 'x')`,
		`(key, payload) VALUES ('events', 'x')`,
		`(key, payload, idem) VALUES ('', 'x', ` + idem + `), ('', 'y', ` + idem + `)`,
	}
	if encoding != "UTF8" { // No character has this byte.
		bad = append(bad, `(key, payload) VALUES (chr(129), 'x')`, `(key, payload, tags) VALUES ('k', 'x', jsonb_build_object('a', chr(129)))`)
	}
	for _, values := range bad {
		a.exec("INSERT INTO gopush.outbox " + values)
	}
	a.exec(`INSERT INTO gopush.outbox (key, payload, created) VALUES ('k', '2', 'infinity'), ('k', '3', '-infinity');
		INSERT INTO gopush.outbox (id, key, payload) OVERRIDING SYSTEM VALUE VALUES (-5, 'k', '1'), (9223372036854775807, 'k', '4')`)
	r := a.startRelay(func(cfg *outbox.Config) {
		cfg.Limits = func() outbox.Limits {
			return outbox.Limits{MaxKeyBytes: message.MaxKeyBytes, MaxMessageBytes: 1 << 20, ReservedKey: "events"}
		}
	})
	a.expect("k", testkit.NumberRange(1, 4)...)
	a.exec("SELECT gopush.push('k', '5')")
	a.expect("k", testkit.NumberRange(1, 5)...)
	a.waitUntilEmpty()
	var rejected int
	a.db.Scan(a.sql("SELECT count(*) FROM gopush.outbox_rejected WHERE reason <> ''"), &rejected)
	if want := len(bad) + 2; rejected != want || r.Err() != nil {
		a.t.Errorf("%d rows were rejected, and the relay reports %v; want %d and no error", rejected, r.Err(), want)
	}
}

// The transaction IDs of this server pass those of the copied rows in the middle of a pass.
func TestCopiedRowsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	a := newAppOn(t, server.StartPostgres(t).Database)
	a.exec(`INSERT INTO gopush.outbox (xid, key, payload)
		SELECT (txid_current() + CASE WHEN n < 1500 THEN 100 ELSE 9000 END)::text::xid8, 'k', n::text::bytea FROM generate_series(1, 1500) n`)
	a.startRelayWith(func(ctx context.Context, pushes []message.Push) []message.Result {
		a.db.Exec("DO $$ BEGIN FOR i IN 1 .. 200 LOOP PERFORM txid_current(); COMMIT; END LOOP; END $$")
		return a.hub.Publish(ctx, pushes)
	})
	a.expect("k", testkit.NumberRange(1, 1500)...)
}
