package postgres_test

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/store/storetest"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestOnlyCommitsShowWhetherHiddenStandbyWorks(t *testing.T) {
	t.Parallel()
	p := server.StartRestrictedPostgres(t)
	url := p.DirectURL()
	wantProbe(t, pg.Config{URL: url, MaxConnections: 10}, "refuses WAL functions", "admits 15 connections")
	s := openWatched(t, url)
	s.push("k")
	if got := s.Restrictions(); len(got) != 1 || !strings.Contains(got[0].Problem, "pg_control_system") {
		t.Errorf("Restrictions() = %v, want the refused functions", got)
	}

	p.Standby.Pause()
	s.waitForMissingStandby()
	if err := s.appendOne(t.Context(), s.nextEntry("k")); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("Append without the standby = %v, want ErrUnavailable", err)
	}
	wantProbeError(t, pg.Config{URL: url}, "synchronous_standby_names")
	p.Standby.Resume()
	s.wantNoLoss(s.push("k"))
}

func TestStoreOnRestrictedServer(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	p := server.StartRestrictedPostgres(t)
	// Each subtest creates a schema. Server processes that kept the cached plans of all these schemas
	// would grow to 250 MB each, and take most of the processor time from other packages' tests.
	url := p.PooledURL("server_lifetime=1")
	var schemas sync.Map // by directory
	open := func(t *testing.T, cfg storetest.Config) storetest.Store {
		schema, _ := schemas.LoadOrStore(cfg.Dir, pg.Schema(server.UniqueName()))
		return openIn(t, pg.Config{URL: url, Schema: schema.(pg.Schema), MaxConnections: 4}, cfg)
	}
	storetest.Run(t, open)
	storetest.RunReopen(t, open)
	storetest.RunBatchReader(t, open)
	storetest.RunLeases(t, openStore(t, postgres.Config{DB: pg.Config{URL: p.DirectURL()}}))
}
