package postgres_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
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
		{10, pg.DefaultMaxConnections, 2, "raise the limit to at least 12"},
		{15, pg.DefaultMaxConnections, 3, ""},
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
