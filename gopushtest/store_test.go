package gopushtest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/client"
	"gopush/gopushtest"
	"gopush/internal/testkit/server"
)

// pushAndCount pushes a message, and returns how many messages its key then has.
func pushAndCount(t *testing.T, n *gopushtest.Node) int {
	t.Helper()
	if _, err := n.Backend.Push(t.Context(), "k", []byte("hello"), client.Expire(time.Hour)); err != nil {
		t.Fatal(err)
	}
	return len(n.WaitForMessages(t, "k", 1))
}

func mustClose(t *testing.T, n *gopushtest.Node) {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
}

// checkSeparateData checks test nodes with the given settings. The setting "choice" selects a
// prefix or a schema, and size returns a measure of the data on the server.
func checkSeparateData(t *testing.T, settings, choice string, size func() int64) {
	for want := 1; want <= 2; want++ {
		n := gopushtest.Start(t, settings, choice)
		if got := pushAndCount(t, n); got != want {
			t.Errorf("with %s, node %d has %d messages", choice, want, got)
		}
		mustClose(t, n)
	}

	before := size()
	nodes := []*gopushtest.Node{gopushtest.Start(t, settings), gopushtest.Start(t, settings)}
	for _, n := range nodes {
		if got := pushAndCount(t, n); got != 1 {
			t.Errorf("a node has %d messages, want only its own", got)
		}
	}
	if size() <= before {
		t.Error("the nodes do not use the server")
	}
	for _, n := range nodes {
		mustClose(t, n)
	}
	if got := size(); got != before {
		t.Errorf("the size of the data is %d after the tests, and was %d before them", got, before)
	}
}

func TestNodesHaveTheirOwnPrefix(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) []*server.Server{
		"one server":    func(t *testing.T) []*server.Server { return []*server.Server{server.StartRedis(t)} },
		"Redis Cluster": func(t *testing.T) []*server.Server { return server.StartStableRedisCluster(t, false).Masters },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			masters := start(t)
			settings := fmt.Sprintf("store = 'redis'\nredis.allow_loss = true\nredis.address = [%q]", masters[0].Addr)
			checkSeparateData(t, settings, "redis.prefix = 'gopush:'", func() (keys int64) {
				for _, master := range masters {
					c := redis.NewClient(&redis.Options{Addr: master.Addr})
					defer c.Close()
					names, err := c.Keys(t.Context(), "*").Result()
					if err != nil {
						t.Fatal(err)
					}
					for _, name := range names { // The other keys of the chosen prefix may expire.
						if strings.HasPrefix(name, "gopush:test_") || name == "gopush:s{k}" {
							keys++
						}
					}
				}
				return keys
			})
		})
	}
}

func TestNodesHaveTheirOwnSchema(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	settings := fmt.Sprintf("store = 'postgres'\npostgres.url = %q", db.URL())
	checkSeparateData(t, settings, "postgres.schema = 'gopush'", func() (schemas int64) {
		db.Scan("SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'gopush%'", &schemas)
		return schemas
	})
}

func TestNodesReadTheOutboxOfTheDefaultSchema(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t).NewDatabase()
	for _, store := range []string{"pebble", "postgres", "postgres"} {
		n := gopushtest.Start(t, fmt.Sprintf("store = %q\npostgres.outbox = true\npostgres.url = %q", store, db.URL()))
		db.WaitFor("SELECT to_regclass('gopush.outbox') IS NOT NULL")
		db.Exec("SELECT gopush.push('k', 'text', expire => '1 hour')")
		if got := len(n.WaitForMessages(t, "k", 1)); got != 1 {
			t.Errorf("with store = %s, the node has %d messages, want only its own", store, got)
		}
		mustClose(t, n)
	}
}
