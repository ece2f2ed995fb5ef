package testkit

import (
	"testing"

	"gopush/internal/testkit/server"
)

// PostgresFlags returns the flags with which a node keeps its data in the schema of db.
func PostgresFlags(db *server.Database) []string {
	// The pool is small, because many nodes share one server.
	return []string{"--store", "postgres", "--postgres.url", db.URL(), "--postgres.schema", db.Schema, "--postgres.max-connections", "6"}
}

// StoreFlags returns the flags for a new, empty store of the given kind, which is a value of the
// setting store. It starts a server if the store needs one.
func StoreFlags(t *testing.T, kind string) []string {
	t.Helper()
	switch kind {
	case "redis":
		return []string{"--store", kind, "--redis.address", StartStore(t).Addr}
	case "postgres":
		return PostgresFlags(server.SharedPostgres(t))
	}
	return []string{"--store", kind}
}

// ForEachSharedStore runs test once for each store that a cluster can use. The test starts its
// cluster with the given configuration, to which it may add.
func ForEachSharedStore(t *testing.T, test func(t *testing.T, cfg ClusterConfig)) {
	t.Parallel()
	t.Run("redis", func(t *testing.T) {
		t.Parallel()
		test(t, ClusterConfig{})
	})
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		test(t, ClusterConfig{Postgres: server.SharedPostgres(t)})
	})
}

// ForEachStore runs test once for each of the given kinds of store, with the result of StoreFlags.
func ForEachStore(t *testing.T, kinds []string, test func(t *testing.T, store []string)) {
	t.Parallel()
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			test(t, StoreFlags(t, kind))
		})
	}
}
