package instore_test

import (
	"errors"
	"fmt"
	"hash/fnv"
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/instore"
	"gopush/internal/cluster/registrytest"
	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// timeout is the session timeout. The timeout of a single request is a fraction of it, and must
// still be long enough for a server on a heavily loaded machine.
const timeout = 5 * time.Second

func TestRegistryInRedis(t *testing.T) {
	t.Parallel()
	k := newKind(openRedis)
	k.Start = server.StartDurableRedis
	// Several addresses mean Sentinels or a Redis Cluster, which the tests of the store cover.
	k.HasOneAddress = true
	registrytest.Run(t, k)
}

func TestRegistryInPostgres(t *testing.T) {
	t.Parallel()
	var db *server.Postgres
	k := newKind(openPostgres)
	k.Start = func(t testing.TB) *server.Server {
		db = server.StartPostgres(t, "max_connections=400")
		return db.Server
	}
	// Unlike DROP SCHEMA, renaming locks no tables, so it cannot deadlock with the registries.
	k.LoseData = func(prefix string) { db.Exec("ALTER SCHEMA " + schemaOf(prefix) + " RENAME TO lost") }
	registrytest.Run(t, k)
}

// opener opens the store that has its servers at addrs, and closes it when the test ends.
type opener func(t testing.TB, addrs []string, prefix string) store.Leases

func newKind(open opener) registrytest.Kind {
	return registrytest.Kind{
		Timeout: timeout,
		Open: func(t testing.TB, addrs []string, prefix string, timeout time.Duration, n cluster.Node) cluster.Registry {
			log := registrytest.Logger(t).With("node", n.Name, "admin", n.Admin)
			r, err := instore.New(instore.Config{Store: open(t, addrs, prefix), Timeout: timeout, Node: n, Log: log})
			if err != nil {
				t.Fatal(err)
			}
			return r
		},
		CreateInvalidEntries: func(t testing.TB, addr, prefix, node string) {
			createInvalidLeases(t, open(t, []string{addr}, prefix), node)
		},
	}
}

func openRedis(t testing.TB, addrs []string, prefix string) store.Leases {
	t.Helper()
	s, err := redis.Open(redis.Config{Addresses: addrs, Prefix: prefix + ":"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func openPostgres(t testing.TB, addrs []string, prefix string) store.Leases {
	t.Helper()
	url := "postgres://postgres@" + strings.Join(addrs, ",") + "/postgres?sslmode=disable"
	if len(addrs) > 1 {
		url += "&connect_timeout=1" // A silent server must not use up the timeout of a request.
	}
	s, err := postgres.Open(postgres.Config{DB: pg.Config{URL: url, Schema: pg.Schema(schemaOf(prefix)), MaxConnections: 2}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func schemaOf(prefix string) string {
	h := fnv.New64a()
	h.Write([]byte(prefix))
	return fmt.Sprintf("test_%x", h.Sum64())
}

// createInvalidLeases creates leases that do not describe a process.
func createInvalidLeases(t testing.TB, s store.Leases, node string) {
	t.Helper()
	var errs []error
	for i, data := range []string{
		`{`,
		`{"name":"NAME"}`,
		`{"name":"NAME","record":{"rpc":[],"weight":1,"id":"ID"}}`,
		`{"name":"NAME","record":{"rpc":["10.9.9.9:6970"],"weight":1000000,"id":"ID"}}`,
		`{"name":"NAME","record":{"rpc":["10.9.9.9:6970"],"weight":1}}`,
		`{"name":"with blank","record":{"rpc":["10.9.9.9:6970"],"weight":1,"id":"ID"}}`,
	} {
		id := fmt.Sprint(node, "-", i)
		lease := store.Lease{ID: id, Data: strings.NewReplacer("NAME", node, "ID", id).Replace(data)}
		errs = append(errs, s.RenewLease(t.Context(), lease, time.Hour))
	}
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
