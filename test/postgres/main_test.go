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
	return testkit.NewCluster(t, testkit.ClusterConfig{Postgres: db, Nodes: nodes, Flags: flags})
}

// expiringSessions returns the flag with which the session of a failed node ends during a test.
func expiringSessions() string { return "--cluster.session-timeout=" + testkit.SessionTimeout.String() }
