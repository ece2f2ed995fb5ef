package outbox_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"gopush/internal/feature/outbox"
	"gopush/internal/message"
	"gopush/internal/store/memory"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// Writers number their messages with a counter in a locked row, so each key must get 1, 2, 3 and so
// on. Two relays read at once through PgBouncer. Some pushes fail, and some results are lost.
func TestOnceAndInOrderWithConcurrentWriters(t *testing.T) {
	t.Parallel()
	const writers, transactions, keys = 6, 60, 4
	seed := testenv.Seed(t)
	a := newApp(t)
	a.exec(fmt.Sprintf("CREATE TABLE gopush.counters AS SELECT key::text, 0 AS n FROM generate_series(0, %d) key", keys-1))
	pooler := server.StartPgBouncer(t, a.db)
	for i := range uint64(2) {
		random := rand.New(rand.NewPCG(seed, writers+i))
		a.startRelayAt(pooler.URL(), func(cfg *outbox.Config) {
			faults := 6
			cfg.Publish = a.failing(func(p message.Push) error {
				if faults == 0 || random.IntN(20) > 0 {
					return nil
				}
				faults--
				if faults%2 == 0 {
					return message.ErrUnavailable
				}
				a.hub.Publish(context.Background(), []message.Push{p})
				return message.ErrUnknown
			})
		})
	}
	var running sync.WaitGroup
	for i := range uint64(writers) {
		conn, random := a.db.Connect(), rand.New(rand.NewPCG(seed, i))
		running.Go(func() {
			for range transactions {
				if err := a.writeRandomly(conn, random, strconv.Itoa(random.IntN(keys))); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	a.waitUntilEmpty()
	for key := range keys {
		var n int
		a.db.Scan(a.sql(fmt.Sprintf("SELECT n FROM gopush.counters WHERE key = '%d'", key)), &n)
		a.expect(strconv.Itoa(key), testkit.NumberRange(1, n)...)
	}
}

// writeRandomly runs a transaction that pushes to key, with savepoints and rollbacks.
func (a *app) writeRandomly(conn *pgx.Conn, random *rand.Rand, key string) error {
	push := "WITH c AS (UPDATE gopush.counters SET n = n + 1 WHERE key = '" + key + "' RETURNING *) SELECT gopush.push(key, n::text) FROM c"
	// Taking the transaction ID first makes its order differ from the order of the messages.
	steps := []string{"BEGIN; SELECT pg_current_xact_id()"}
	for range 1 + random.IntN(3) {
		steps = append(steps, []string{push, "SAVEPOINT s;" + push + "; RELEASE s", "SAVEPOINT s;" + push + "; ROLLBACK TO s"}[random.IntN(3)])
	}
	for _, step := range append(steps, []string{"COMMIT", "COMMIT", "COMMIT", "ROLLBACK"}[random.IntN(4)]) {
		if _, err := conn.Exec(a.t.Context(), a.sql(step)); err != nil {
			return err
		}
	}
	return nil
}

func TestLateCommitIsNotMissed(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	r := a.startRelay(nil)
	slow := a.db.Connect()
	a.execOn(slow, "BEGIN; SAVEPOINT s; SELECT gopush.push('k', 'late'); RELEASE s")
	a.exec("SELECT gopush.push('k', 'early')")
	a.expect("k", "early")
	r.awaitPass(t)
	a.execOn(slow, "COMMIT")
	r.awaitPass(t)
	if got := a.stored("k"); !slices.Equal(got, []string{"early", "late"}) {
		t.Errorf("after the next pass, the key has %q, want the late message too", got)
	}
}

// A transaction inserts two rows. By their IDs, one row comes before the first page that a pass
// reads, and the other falls into the second page. The transaction commits between the two reads,
// and its messages must still arrive in order.
func TestCommitDuringPassKeepsItsOrder(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	slow := a.db.Connect()
	a.execOn(slow, "BEGIN; SELECT gopush.push('k', '1')")
	a.exec("SELECT gopush.push('bulk', n::text) FROM generate_series(1, 1500) n")
	a.execOn(slow, "SELECT gopush.push('k', '2')")
	a.exec("SELECT gopush.push('bulk', '1501')")
	var commit sync.Once
	a.startRelayWith(func(ctx context.Context, pushes []message.Push) []message.Result {
		commit.Do(func() {
			if _, err := slow.Exec(ctx, "COMMIT"); err != nil {
				t.Error(err)
			}
		})
		return a.hub.Publish(ctx, pushes)
	})
	a.expect("k", "1", "2")
	a.expect("bulk", testkit.NumberRange(1, 1501)...)
}

func TestFailingKeyDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.push('bad', n::text) FROM generate_series(1, 2500) n")
	a.exec("UPDATE gopush.outbox SET created = created - interval '1 hour'")
	var isRepaired atomic.Bool
	r := a.startRelayWith(a.failing(func(p message.Push) error {
		if p.Key == "bad" && string(p.Payload) == "3" && !isRepaired.Load() {
			return message.ErrUnreachable
		}
		return nil
	}))
	for i := 1; i <= 3; i++ {
		a.exec("SELECT gopush.push('bad', $1), gopush.push('good', $2)", strconv.Itoa(2500+i), strconv.Itoa(i))
		a.expect("good", testkit.NumberRange(1, i)...)
	}
	a.expect("bad", "1", "2")
	if err := r.Err(); err == nil || !strings.Contains(err.Error(), `push to "bad"`) || r.Lag().Minutes() < 59 || r.Failed.Load() == 0 {
		t.Errorf("the relay reports %v, a lag of %v and %d failures, want the key, an hour and some", err, r.Lag(), r.Failed.Load())
	}
	isRepaired.Store(true)
	a.expect("bad", testkit.NumberRange(1, 2503)...)
	testkit.Eventually(t, "the problem ends", func() bool { return r.Err() == nil && r.Lag() == 0 && r.Pushed.Load() == 2506 })
}

func TestUnstoredMessageWaitsForFailedPush(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.push('k', n::text, expire => (n % 2) * interval '1 hour') FROM generate_series(1, 6) n")
	var pushed recorder
	hasFailed := false
	a.startRelayWith(a.failing(func(p message.Push) error {
		if string(p.Payload) == "3" && !hasFailed {
			hasFailed = true
			return message.ErrUnavailable
		}
		return pushed.record(p)
	}))
	a.waitUntilEmpty()
	if got := pushed.payloads(); !slices.Equal(got, testkit.NumberRange(1, 6)) {
		t.Errorf("the relay pushed %q, want 1 to 6", got)
	}
}

// When pushes are forwarded to another node, all pushes of a call fail if one of them is too large.
// The relay must reject only the row of that push.
func TestOnlyTheRefusedRowIsMovedAside(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.push('k', unnest(ARRAY['1', 'large', '2'])), gopush.push('other', 'x')")
	a.exec("INSERT INTO gopush.outbox_rejected (rejected, reason, created, key, payload) VALUES (now() - interval '8 days', 'old', now(), 'k', '')")
	r := a.startRelayWith(func(ctx context.Context, pushes []message.Push) []message.Result {
		if slices.ContainsFunc(pushes, func(p message.Push) bool { return len(p.Payload) > 1 }) {
			return slices.Repeat([]message.Result{{Err: message.ErrTooLarge}}, len(pushes))
		}
		return a.hub.Publish(ctx, pushes)
	})
	a.waitUntilEmpty()
	a.expect("k", "1", "2")
	a.expect("other", "x", "x", "x")
	var got string
	a.db.Scan(a.sql("SELECT string_agg(concat_ws(': ', key, encode(payload, 'escape'), reason), ', ') FROM gopush.outbox_rejected"), &got)
	if want := "k: large: message too large"; got != want || r.Rejected.Load() != 1 {
		t.Errorf("the rejected rows are %q and count as %d, want only %q", got, r.Rejected.Load(), want)
	}
}

func TestPagesAreBoundedInBytes(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.push('k', repeat('x', 1 << 20)) FROM generate_series(1, 10)")
	r := a.startRelayWith(func(_ context.Context, pushes []message.Push) []message.Result {
		if len(pushes) > 4 {
			t.Errorf("one call has %d messages of 1 MiB, want at most 4", len(pushes))
		}
		return make([]message.Result, len(pushes))
	})
	a.waitUntilEmpty()
	if got := r.Pushed.Load(); got != 10 {
		t.Errorf("the relay pushed %d messages, want 10", got)
	}
}

func TestFailingDeleteRepeatsNothing(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec(`CREATE FUNCTION gopush.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no deletes''; END';
		CREATE TRIGGER refuse BEFORE DELETE ON gopush.outbox EXECUTE FUNCTION gopush.refuse()`)
	a.exec("SELECT gopush.push('live:1', 'x')")
	var pushed recorder
	r := a.startRelayWith(a.failing(pushed.record))
	testkit.Eventually(t, "the relay reports the failure", func() bool { return r.Err() != nil })
	a.exec("DROP TRIGGER refuse ON gopush.outbox")
	a.waitUntilEmpty()
	if got := pushed.payloads(); len(got) != 1 {
		t.Errorf("the relay pushed %q, want one message", got)
	}
}

// pg_restore keeps the transaction IDs of the server that the dump was made on.
func TestRowsFromAnotherServerArePushed(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("INSERT INTO gopush.outbox (xid, key, payload) VALUES ('4000000000', 'k', '1'), ('3', 'k', '2')")
	a.startRelay(nil)
	a.expect("k", "1", "2")
}

func TestNodeWithAnotherStoreWaitsForTheLease(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	first := a.startRelay(nil)
	first.awaitPass(t)
	// The lease must last even if the machine is slow.
	a.exec(`CREATE FUNCTION gopush.extend() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.expires := NEW.expires + ''1 hour''; RETURN NEW; END';
		CREATE TRIGGER extend BEFORE UPDATE ON gopush.outbox_reader FOR EACH ROW EXECUTE FUNCTION gopush.extend()`)
	a.exec("UPDATE gopush.outbox_reader SET one = true")
	second := a.startRelay(func(cfg *outbox.Config) { cfg.Nodes.(*relay).Name, cfg.Items = "n2", memory.New(memory.Config{}) })
	testkit.Eventually(t, "the second node names the first", func() bool {
		err := second.Err()
		return err != nil && strings.Contains(err.Error(), `node "n1", which has another store`)
	})
	a.exec("SELECT gopush.push('k', '1')")
	a.waitUntilEmpty()
	first.isFollower.Store(true)
	first.awaitPass(t)
	a.exec("SELECT gopush.push('k', '2')")
	a.waitUntilEmpty()
	if first.Pushed.Load() != 1 || second.Pushed.Load() != 1 {
		t.Errorf("the nodes pushed %d and %d messages, want one each", first.Pushed.Load(), second.Pushed.Load())
	}
}

func TestDroppedSchemaIsCreatedAgain(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	r := a.startRelay(nil)
	r.awaitPass(t)
	r.isFollower.Store(true) // a pass could deadlock with the DROP
	r.awaitPass(t)
	a.exec("DROP SCHEMA " + a.db.Schema + " CASCADE")
	r.isFollower.Store(false)
	a.waitFor("SELECT to_regclass('gopush.outbox') IS NOT NULL")
	a.exec("SELECT gopush.push('k', 'x')")
	a.expect("k", "x")
}
