package postgres_test

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// These are the calls of a pipeline of XDEL or DEL commands, and of erasing a user with many keys.
// Two callers use each number, and the count must go to exactly one of them.
func TestRemovalsOfACrowdShareStatements(t *testing.T) {
	t.Parallel()
	const numbers = 60
	ctx, db := t.Context(), server.SharedPostgres(t)
	proxy, schema := testkit.NewFaultProxy(t, db.Address()), pg.Schema(db.Schema)
	s := openStore(t, postgres.Config{DB: pg.Config{URL: db.Via(proxy.Addr()).URL(), Schema: schema, MaxConnections: 2}})
	n := &twoNodes{t, db, [2]*postgres.Store{s, s}}
	n.fillGroup("queue", numbers, 1)
	for i := range numbers {
		n.fillGroup(fmt.Sprint(i), 3, 1)
		n.check(s.PutToken(ctx, fmt.Sprint(i), [32]byte{1}, time.Hour, time.Now().Add(time.Hour)))
	}
	db.Exec(schema.Expand(`
		CREATE TABLE gopush.writes (xid xid8 DEFAULT pg_current_xact_id());
		CREATE FUNCTION gopush.note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO gopush.writes DEFAULT VALUES; RETURN NULL; END';
		CREATE TRIGGER note AFTER DELETE ON gopush.messages EXECUTE FUNCTION gopush.note();
		CREATE TRIGGER note AFTER DELETE ON gopush.tokens EXECUTE FUNCTION gopush.note()`))
	proxy.SetDelay(20 * time.Millisecond)

	deleteVersions := func(key string, id int64) (int, error) {
		deleted, err := s.DeleteVersions(ctx, key, []int64{id, 999, id}, false)
		if slices.ContainsFunc(deleted, func(v store.Version) bool { return v.ID != id }) {
			err = fmt.Errorf("the deletion of %d returns %v", id, deleted)
		}
		return len(deleted), err
	}
	for _, tt := range []struct {
		name string
		want int64
		call func(i int) (int, error)
	}{
		{"DeleteVersions in one key", 1, func(i int) (int, error) { return deleteVersions("queue", int64(i+1)) }},
		{"DeleteVersions in many keys", 1, func(i int) (int, error) { return deleteVersions(fmt.Sprint(i), 2) }},
		{"DeleteTokens", 1, func(i int) (int, error) { return s.DeleteTokens(ctx, fmt.Sprint(i)) }},
		{"Delete and DeleteKeys", 2, func(i int) (int, error) {
			if i%2 == 0 {
				return s.Delete(ctx, fmt.Sprint(i))
			}
			existed, err := s.DeleteKeys(ctx, []string{fmt.Sprint(i)})
			return 2 * existed, err
		}},
	} {
		var counts [numbers]atomic.Int64
		n.race(2*numbers, func(i int, _ *postgres.Store) error {
			count, err := tt.call(i / 2)
			counts[i/2].Add(int64(count))
			return err
		})
		for i := range counts {
			if got := counts[i].Load(); got != tt.want {
				t.Fatalf("%s: the two calls for %d have counted %d, want %d", tt.name, i, got, tt.want)
			}
		}
		var transactions int
		n.check(s.DB().Write(ctx, pg.Into(&transactions), `WITH w AS (DELETE FROM gopush.writes RETURNING xid) SELECT count(DISTINCT xid::text) FROM w`))
		if transactions == 0 || transactions > numbers/2 {
			t.Errorf("%s: %d calls have used %d transactions, want far fewer", tt.name, 2*numbers, transactions)
		}
	}
}

// Erasing a user makes these reads for each key.
func TestReadsOfAnErasureShareStatements(t *testing.T) {
	t.Parallel()
	const crowd = 120
	ctx, db := t.Context(), server.SharedPostgres(t)
	proxy := testkit.NewFaultProxy(t, db.Address())
	s := openStore(t, postgres.Config{DB: pg.Config{URL: db.Via(proxy.Addr()).URL(), Schema: pg.Schema(db.Schema), MaxConnections: 2}})
	n := &twoNodes{t, db, [2]*postgres.Store{s, s}}
	n.fillGroup("7#ada", 1, 1)
	n.check(s.PutToken(ctx, "7#ada", [32]byte{1}, time.Hour, time.Now().Add(time.Hour)))
	n.check(s.PutItems(ctx, []store.Item{{Set: "receipts:7#ada", Name: "a"}}))
	proxy.CountRequests("#ada")
	proxy.SetDelay(20 * time.Millisecond)

	for name, find := range map[string]func(key string) (bool, error){
		"HasTokens": func(key string) (bool, error) { return s.HasTokens(ctx, key) },
		"InfoBatch": func(key string) (bool, error) {
			r := s.InfoBatch(ctx, []string{key})[0]
			return r.Value.Exists, r.Err
		},
		"ListItems": func(key string) (bool, error) {
			items, err := s.ListItems(ctx, "receipts:"+key, "", "", 1024)
			return len(items) > 0, err
		},
	} {
		before := proxy.CountedRequests.Load()
		n.race(crowd, func(i int, _ *postgres.Store) error {
			isFound, err := find(fmt.Sprint(i, "#ada"))
			if isFound != (i == 7) {
				err = errors.Join(err, fmt.Errorf("%s finds something: %t", name, isFound))
			}
			return err
		})
		if used := proxy.CountedRequests.Load() - before; used == 0 || used > crowd/4 {
			t.Errorf("%s: %d calls have used %d round trips, want far fewer", name, crowd, used)
		}
	}
}

func TestDeletionOfALongKeyHoldsUpNoOtherDeletion(t *testing.T) {
	t.Parallel()
	n, ctx := openTwoNodes(t, postgres.Config{}), t.Context()
	n.fillGroup("long", 1001, 1)
	n.fillGroup("short", 1, 1)
	s := n.stores[0]
	var isLong bool
	n.check(s.DB().Write(ctx, pg.Into(&isLong), `SELECT bool_or(is_long) FROM gopush.delete_short_keys_v1(ARRAY['long', 'short']::bytea[], 1000, 0)`))
	infos := s.InfoBatch(ctx, []string{"long", "short"})
	if !isLong || infos[0].Value.Length != 1001 || infos[1].Value.Exists {
		t.Errorf("the shared deletion reports a long key: %t, and leaves %+v, want only the long key", isLong, infos)
	}

	if removed, err := s.Delete(ctx, "long"); removed != 1001 || err != nil {
		t.Errorf("Delete of the long key = %d, %v, want 1001", removed, err)
	}
	if _, err := s.GroupsOf(ctx, "long"); !errors.Is(err, message.ErrNoKey) {
		t.Errorf("GroupsOf the deleted key = %v, want ErrNoKey", err)
	}
}

func TestSharedDeletionsDoNotDeadlock(t *testing.T) {
	t.Parallel()
	n, ctx := openTwoNodes(t, postgres.Config{}), t.Context()
	keys := []string{"f", "e", "d", "c", "b", "a"}
	for _, key := range keys {
		n.fillGroup(key, 20, 1)
	}
	n.race(60, func(i int, s *postgres.Store) error {
		key := func(step int) string { return keys[(i/2+step)%len(keys)] }
		_, versionsErr := s.DeleteVersions(ctx, key(0), []int64{int64(i/3 + 1)}, false)
		_, ackErr := s.Ack(ctx, key(1), "g", 1)
		_, keyErr := s.Delete(ctx, key(2))
		_, keysErr := s.DeleteKeys(ctx, []string{key(4), key(3)})
		return errors.Join(versionsErr, ackErr, keyErr, keysErr)
	})
}
