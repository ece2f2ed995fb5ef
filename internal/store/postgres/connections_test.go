package postgres_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestDefaultPoolLeavesRoomForASecondNode(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	role, schema := db.NewRole("secret"), pg.Schema(db.Schema)
	db.Exec(pg.Script{Schema: schema, Parts: []pg.Part{postgres.Part()}, NodeRoles: []string{role}}.String())
	for _, c := range []struct {
		limit, setting, pool int
		advice               string
	}{
		{10, 0, 2, "raise the limit to at least 12"},
		{15, 0, 3, ""},
		{15, 5, 5, "max_connections to at most 3"},
	} {
		db.Exec(fmt.Sprintf("ALTER ROLE %s CONNECTION LIMIT %d", role, c.limit))
		cfg := postgres.Config{DB: pg.Config{URL: db.URLFor(role, "secret"), Schema: schema, MaxConnections: c.setting}, HasOutbox: true}
		findings, err := postgres.Probe(t.Context(), cfg)
		report := fmt.Sprint(findings)
		if err != nil || !strings.Contains(report, c.advice) || strings.Contains(report, "admits") != (c.advice != "") {
			t.Errorf("%+v: Probe() = %s, %v", c, report, err)
		}

		s, err := postgres.Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		var calls sync.WaitGroup
		for range 40 {
			calls.Go(func() {
				if err := s.DB().Read(t.Context(), nil, "SELECT 1"); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		if got := s.DB().Stats(); got.Max != c.pool || got.Opened > int64(c.pool) {
			t.Errorf("%+v: the pool has the size %d, and has opened %d connections", c, got.Max, got.Opened)
		}
		s.Close()
	}
}

func TestNodesShareTheConnectionsOfTheServer(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	role, schema := db.NewRole("secret"), pg.Schema(db.Schema)
	db.Exec(pg.Script{Schema: schema, Parts: []pg.Part{postgres.Part()}, NodeRoles: []string{role}}.String())
	db.Exec("ALTER ROLE " + role + " CONNECTION LIMIT 97")

	nodes := []int{3, 5, 10, 30, 4}
	for setting, pools := range map[int][]int{0: {16, 9, 3, 2, 13}, 16: {16, 16, 16, 16, 16}} {
		s, err := postgres.Open(postgres.Config{DB: pg.Config{URL: db.URLFor(role, "secret"), Schema: schema, MaxConnections: setting}})
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range pools {
			s.ShareConnections(nodes[i])
			if got := s.DB().Stats().Max; got != want {
				t.Fatalf("with the setting %d and %d nodes, the pool has the size %d, want %d", setting, nodes[i], got, want)
			}
			// The store has up to two connections besides its pool, because it holds no lease.
			db.WaitFor("SELECT count(*) <= $2 FROM pg_stat_activity WHERE usename = $1", role, want+2)
			useConnections(t, s.DB(), want)
		}
		s.Close()
	}
}

// newLimitedRole returns the name of a role that may use the store with 22 connections.
func newLimitedRole(db *server.Database) string {
	role := db.NewRole("secret")
	db.Exec(pg.Script{Schema: pg.Schema(db.Schema), Parts: []pg.Part{postgres.Part()}, NodeRoles: []string{role}}.String())
	db.Exec("ALTER ROLE " + role + " CONNECTION LIMIT 22")
	return role
}

func TestNodesLeaveAThirdToTheAppOnEveryRoute(t *testing.T) {
	t.Parallel()
	const limit, besidesPool = 60, 3
	db := server.StartPostgres(t)
	// Only the superuser can log in through the pooler, so a function of the test sets the limit.
	db.Exec(fmt.Sprintf(`CREATE FUNCTION public.current_setting(name text) RETURNS text LANGUAGE sql AS $$
		SELECT CASE name WHEN 'max_connections' THEN '%d' WHEN 'superuser_reserved_connections' THEN '0'
			ELSE pg_catalog.current_setting(name) END $$;
		ALTER ROLE CURRENT_USER SET search_path = public, pg_catalog`, limit))

	for route, url := range map[string]string{
		"directly":            db.URL(),
		"in session mode":     server.StartPgBouncer(t, db, "pool_mode = session").URL(),
		"in transaction mode": server.StartPgBouncer(t, db).URL(),
	} {
		s := openStore(t, postgres.Config{DB: pg.Config{URL: url}})
		for nodes := 3; nodes <= 8; nodes++ {
			s.ShareConnections(nodes)
			if got := nodes * (s.DB().Stats().Max + besidesPool); got > limit*2/3 {
				t.Errorf("connected %s, %d nodes may open %d of %d connections", route, nodes, got, limit)
			}
		}
	}
}

func TestPoolFollowsTheLimitOfTheServer(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	role := newLimitedRole(db)
	s := openStore(t, postgres.Config{
		DB:            pg.Config{URL: db.URLFor(role, "secret"), Schema: pg.Schema(db.Schema)},
		LimitInterval: 10 * time.Millisecond,
	})
	for limit, want := range map[int]int{12: 3, 30: 12} {
		db.Exec(fmt.Sprintf("ALTER ROLE %s CONNECTION LIMIT %d", role, limit))
		testkit.Eventually(t, fmt.Sprint("the pool has the size ", want), func() bool { return s.DB().Stats().Max == want })
	}
}

func TestPoolLeavesTheReservedConnections(t *testing.T) {
	t.Parallel()
	// PostgreSQL 15 lacks the setting reserved_connections, so a function of the test supplies it.
	db := server.SharedPostgres(t).NewDatabase()
	db.Exec(`CREATE SCHEMA newer;
		CREATE FUNCTION newer.current_setting(name text, missing_ok boolean) RETURNS text LANGUAGE sql AS $$
			SELECT CASE name
				WHEN 'reserved_connections' THEN (pg_catalog.current_setting('max_connections')::integer -
					pg_catalog.current_setting('superuser_reserved_connections')::integer - 20)::text
				ELSE pg_catalog.current_setting(name, missing_ok) END $$`)

	s := openStore(t, postgres.Config{DB: pg.Config{URL: db.URL() + "&search_path=newer,pg_catalog"}})
	if got := s.DB().Stats().Max; got != 7 {
		t.Errorf("with 20 unreserved connections, the pool has the size %d, want 7", got)
	}
}

// useConnections returns when n calls have each had a connection at the same time.
func useConnections(t *testing.T, db *pg.DB, n int) {
	var calls, connected sync.WaitGroup
	connected.Add(n)
	for range n {
		calls.Go(func() {
			done := sync.OnceFunc(connected.Done)
			defer done()
			err := db.Read(pg.ForPush(t.Context()), func(pgx.Rows) error {
				done()
				connected.Wait()
				return nil
			}, "SELECT 1")
			if err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
}
