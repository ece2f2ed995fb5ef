package postgres

import (
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// startNode starts a node whose store is the schema of db.
func startNode(t *testing.T, db *server.Database, flags ...string) *testkit.Node {
	t.Helper()
	return testkit.StartNode(t, append(testkit.PostgresFlags(db), flags...)...)
}

// startCluster starts a cluster whose store is the schema of db. No call to the store times out on
// a busy machine, unless the flags say so.
func startCluster(t *testing.T, db *server.Database, nodes int, flags ...string) *testkit.Cluster {
	t.Helper()
	cfg := testkit.FaultFreeConfig()
	cfg.Postgres, cfg.Nodes, cfg.Flags = db, nodes, append(cfg.Flags, flags...)
	return testkit.NewCluster(t, cfg)
}
