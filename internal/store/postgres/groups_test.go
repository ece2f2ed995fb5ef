package postgres_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/testkit/server"
)

// twoNodes is two stores that share a schema.
type twoNodes struct {
	t      *testing.T
	db     *server.Database
	stores [2]*postgres.Store
}

func openTwoNodes(t *testing.T, cfg postgres.Config) *twoNodes {
	db := server.SharedPostgres(t)
	cfg.DB = pg.Config{URL: db.URL(), Schema: pg.Schema(db.Schema), MaxConnections: 4}
	return &twoNodes{t, db, [2]*postgres.Store{openStore(t, cfg), openStore(t, cfg)}}
}

func (n *twoNodes) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// fillGroup appends the messages 1 to count to a new key, and creates the group "g" before them.
func (n *twoNodes) fillGroup(key string, count, size int) (ids []int64) {
	n.t.Helper()
	var entries []store.Entry
	for id := range int64(count) {
		m := message.Message{Key: key, ID: id + 1, Prev: id, Expires: message.Never, Payload: make([]byte, size)}
		entries, ids = append(entries, store.Entry{Message: m}), append(ids, m.ID)
	}
	n.check(errors.Join(n.stores[0].Append(n.t.Context(), entries)...))
	n.check(n.stores[0].CreateGroup(n.t.Context(), key, "g", 0, false))
	return ids
}

// race calls work from several goroutines at once, each with one of the stores.
func (n *twoNodes) race(workers int, work func(i int, s *postgres.Store) error) {
	var wg sync.WaitGroup
	for i := range workers {
		wg.Go(func() {
			if err := work(i, n.stores[i%2]); err != nil {
				n.t.Errorf("worker %d: %v", i, err)
			}
		})
	}
	wg.Wait()
}

func (n *twoNodes) wantIDs(label string, got []message.Message, err error, want []int64) {
	n.t.Helper()
	if err != nil || !slices.EqualFunc(got, want, func(m message.Message, id int64) bool { return m.ID == id }) {
		n.t.Fatalf("%s = %d messages, %v, want the %d from %d on", label, len(got), err, len(want), want[0])
	}
}

// The pending entries and the messages fill several pages, and the deliveries are too large for
// deliver_v2 to return their messages inline.
func TestGroupWithManyPendingEntries(t *testing.T) {
	t.Parallel()
	n, ctx := openTwoNodes(t, postgres.Config{}), t.Context()
	s, ids := n.stores[1], n.fillGroup("k", 1500, 1000)
	other := n.fillGroup("other", 3, 1)
	results := s.ReadGroupBatch(ctx, []message.GroupRead{
		{Key: "other", Group: "g", Consumer: "a", MaxBytes: 1 << 20},
		{Key: "k", Group: "g", Consumer: "a", MaxBytes: 1 << 20, Count: 100},
	})
	n.wantIDs("ReadGroupBatch of the small messages", results[0].Messages, results[0].Err, other)
	n.wantIDs("ReadGroupBatch of the large messages", results[1].Messages, results[1].Err, ids[:100])
	got, err := s.ReadGroup(ctx, message.GroupRead{Key: "k", Group: "g", Consumer: "a"})
	n.wantIDs("ReadGroup", got, err, ids[100:])

	scattered := []int64{1400, 3, 129, 128, 1500}
	got, err = s.ClaimPending(ctx, message.PendingClaim{Key: "k", Group: "g", Consumer: "b", Count: -1}, scattered)
	n.wantIDs("ClaimPending", got, err, scattered)
	_, err = s.Delete(ctx, "k", 1500)
	n.check(err)
	got, gone, next, err := s.AutoClaim(ctx, message.PendingClaim{Key: "k", Group: "g", Consumer: "b"}, 101, 2000)
	n.wantIDs("AutoClaim", got, err, ids[100:1499])
	if !slices.Equal(gone, []int64{1500}) || next != 0 {
		t.Errorf("AutoClaim has dropped %v and continues at %d, want [1500] and 0", gone, next)
	}
	if removed, err := s.DeleteConsumer(ctx, "k", "g", "b"); removed != 1400 || err != nil {
		t.Errorf("DeleteConsumer = %d, %v, want 1400", removed, err)
	}
	if summary, err := s.Pending(ctx, "k", "g"); summary.Count != 99 || err != nil {
		t.Errorf("Pending = %+v, %v, want 99 entries", summary, err)
	}
}

func TestNamesOfGroupsMayExceedAnIndexEntry(t *testing.T) {
	t.Parallel()
	n, ctx := openTwoNodes(t, postgres.Config{}), t.Context()
	s, ids := n.stores[0], n.fillGroup("k", 1, 1)
	var long strings.Builder
	for long.Len() < 20_000 {
		long.WriteString(rand.Text()) // PostgreSQL would compress a repeated text.
	}
	name := long.String()
	n.check(s.CreateGroup(ctx, "k", name, 0, false))
	got, err := s.ReadGroup(ctx, message.GroupRead{Key: "k", Group: name, Consumer: name})
	n.wantIDs("ReadGroup", got, err, ids)
	if consumers, err := s.Consumers(ctx, "k", name); err != nil || len(consumers) != 1 || consumers[0].Name != name {
		t.Errorf("Consumers = %d consumers, %v, want the one with the long name", len(consumers), err)
	}
}

// Every claim increments the delivery count, and no claim restores a pending entry that was
// acknowledged in the meantime.
func TestClaimsOnTwoNodesAreAtomic(t *testing.T) {
	t.Parallel()
	const workers, rounds = 4, 20
	n, ctx := openTwoNodes(t, postgres.Config{}), t.Context()
	ids := n.fillGroup("k", rounds+1, 1)
	_, err := n.stores[0].ReadGroup(ctx, message.GroupRead{Key: "k", Group: "g", Consumer: "first"})
	n.check(err)
	n.race(workers, func(i int, s *postgres.Store) error {
		for round := range rounds {
			_, _, _, err := s.AutoClaim(ctx, message.PendingClaim{Key: "k", Group: "g", Consumer: fmt.Sprint(i)}, 0, 100)
			if err == nil && round%workers == i {
				_, err = s.Ack(ctx, "k", "g", ids[round])
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	left, err := n.stores[0].PendingRange(ctx, "k", "g", message.PendingFilter{To: math.MaxInt64, Count: 100})
	if err != nil || len(left) != 1 || left[0].Count != 1+workers*rounds {
		t.Errorf("PendingRange = %+v, %v, want only the last message, delivered %d times", left, err, 1+workers*rounds)
	}
}

func TestLimitOfConsumersHoldsOnTwoNodes(t *testing.T) {
	t.Parallel()
	n := openTwoNodes(t, postgres.Config{MaxGroupsPerKey: 3})
	n.fillGroup("k", 1, 1)
	var creations atomic.Int64
	n.race(16, func(i int, s *postgres.Store) error {
		created, err := s.CreateConsumer(t.Context(), "k", "g", fmt.Sprint(i/2))
		if created {
			creations.Add(1)
		}
		if errors.Is(err, message.ErrTooManyGroups) {
			return nil
		}
		return err
	})
	if creations.Load() != 3 {
		t.Errorf("%d calls have created a consumer, want 3", creations.Load())
	}
}

// Half of the workers name the keys and messages in descending order.
func TestGroupsDoNotDeadlockWithAppendsAndDeletions(t *testing.T) {
	t.Parallel()
	n, ctx := openTwoNodes(t, postgres.Config{MaxStoredPerKey: 3}), t.Context()
	var clock atomic.Int64
	n.race(6, func(i int, s *postgres.Store) error {
		keys := []string{"a", "b", "c", "d"}
		if i%2 == 1 {
			slices.Reverse(keys)
		}
		var errs []error
		note := func(_ any, err error) { errs = append(errs, err) }
		for round := range 15 {
			var entries []store.Entry
			var reads []message.GroupRead
			id, consumer := clock.Add(1), fmt.Sprint(i%3)
			for _, key := range keys {
				errs = append(errs, s.CreateGroup(ctx, key, "g", 0, true))
				entries = append(entries, store.Entry{Key: key, ID: id, Prev: store.AnyPrev, Expires: message.Never})
				reads = append(reads, message.GroupRead{Key: key, Group: "g", Consumer: consumer, MaxBytes: 1 << 20})
			}
			errs = append(errs, s.Append(ctx, entries)...)
			for _, result := range s.ReadGroupBatch(ctx, reads) {
				errs = append(errs, result.Err)
			}
			note(s.ClaimPending(ctx, message.PendingClaim{Key: "a", Group: "g", Consumer: consumer, Force: true}, []int64{id, id - 1, id - 2}))
			note(s.Ack(ctx, "a", "g", id, id-2, id-1))
			note(s.DeleteConsumer(ctx, "b", "g", consumer))
			note(s.Pending(ctx, "b", "g"))
			errs = append(errs, s.SetGroup(ctx, "a", "g", 0))
			if round%6 == i {
				note(s.DeleteKeys(ctx, keys))
			}
		}
		return errors.Join(slices.DeleteFunc(errs, func(err error) bool {
			return slices.ContainsFunc([]error{message.ErrNoKey, message.ErrNoGroup, message.ErrGroupExists, store.ErrOrder},
				func(expected error) bool { return errors.Is(err, expected) })
		})...)
	})
}

// A consumer that reconnects must get the messages that its earlier read is about to take.
func TestReadPendingWaitsForDeliveryInProgress(t *testing.T) {
	t.Parallel()
	n, ctx := openTwoNodes(t, postgres.Config{}), t.Context()
	n.fillGroup("k", 1, 1)
	_, err := n.stores[0].CreateConsumer(ctx, "k", "g", "c")
	n.check(err)

	conn := n.db.Connect()
	const deliver = "BEGIN; SELECT FROM gopush.deliver_v2('{k}', '{g}', '{c}', '{0}', '{0}', '{f}', '{NULL}', false, 0, 0, 0, 0, 0)"
	_, err = conn.Exec(ctx, pg.Schema(n.db.Schema).Expand(deliver))
	n.check(err)

	var reader sync.WaitGroup
	defer reader.Wait()
	reader.Go(func() {
		got, err := n.stores[1].ReadPending(ctx, "k", "g", "c", 0, 0, 0)
		if len(got) != 1 || err != nil {
			t.Errorf("ReadPending = %v, %v, want the message", got, err)
		}
	})
	n.db.WaitFor("SELECT EXISTS (SELECT FROM pg_stat_activity WHERE $1 = ANY (pg_blocking_pids(pid)))", conn.PgConn().PID())
	_, err = conn.Exec(ctx, "COMMIT")
	n.check(err)
}
