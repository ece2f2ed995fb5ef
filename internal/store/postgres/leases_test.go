package postgres_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/store/storetest"
	"gopush/internal/testkit/server"
)

// Leases work while every commit that waits for the standby hangs. A database that has become
// read-only returns no lease list.
func TestLeasesWithoutStandby(t *testing.T) {
	t.Parallel()
	db := server.StartPostgres(t)
	s := openStore(t, postgres.Config{DB: pg.Config{URL: db.URL()}})
	db.Set("synchronous_standby_names", "missing")
	storetest.RunLeases(t, s)

	db.Set("default_transaction_read_only", "on")
	if list, err := s.ListLeases(t.Context()); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("ListLeases() of a read-only database = %+v, %v, want ErrUnavailable", list, err)
	}
}

// Expired leases are removed, and the row versions that an open transaction keeps are not read.
func TestLeasesDuringLongTransaction(t *testing.T) {
	t.Parallel()
	s, db := openDuringLongTransaction(t)
	db.Exec("INSERT INTO gopush.leases SELECT now() - n * interval '1 s', 'dead', 1, repeat('x', 200) FROM generate_series(1, 20000) n")
	if err := s.RenewLease(t.Context(), store.Lease{ID: "live"}, time.Hour); err != nil {
		t.Fatal(err)
	}
	var rows int
	db.Scan("SELECT count(*) FROM gopush.leases", &rows)
	if rows != 1 {
		t.Errorf("the table has %d rows, want only the live lease", rows)
	}

	const renewAndRead = "SELECT gopush.renew_lease_v1('live', '', 3600000); SELECT gopush.roster_v1()"
	if pages := pagesFetched(t, db, "gopush.leases", renewAndRead); pages > 20 {
		t.Errorf("a renewal and a read fetched %d pages, want only a few", pages)
	}
}

// Nodes that come and go under new names do not leave their ID limits behind for ever.
func TestLimitsOfFormerNodesAreRemoved(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	s := openStore(t, postgres.Config{DB: pg.Config{URL: db.URL(), Schema: pg.Schema(db.Schema)}})
	now := time.Now()
	for i, age := range []time.Duration{3 * time.Hour, 2 * time.Hour, time.Second, 0, 5 * time.Second} {
		if err := s.SetIDLimit(t.Context(), fmt.Sprint("node", i), message.IDAt(now.Add(-age))); err != nil {
			t.Fatal(err)
		}
	}
	var rows int
	db.Scan("SELECT count(*) FROM "+db.Schema+".limits", &rows)
	if rows != 3 {
		t.Errorf("the table has %d limits, want the three recent ones", rows)
	}
	if limit, err := s.IDLimit(t.Context()); limit != message.IDAt(now) {
		t.Errorf("IDLimit() = %d, %v, want %d", limit, err, message.IDAt(now))
	}
}
