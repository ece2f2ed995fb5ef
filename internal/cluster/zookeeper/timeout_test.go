package zookeeper_test

import (
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registrytest"
	"gopush/internal/testkit/server"
)

// A ZooKeeper with default settings raises the requested timeout to 4 s, and the registry uses that
// value.
func TestDefaultZooKeeperRaisesTimeout(t *testing.T) {
	t.Parallel()
	registrytest.RunWithGrantedTimeout(t, registrytest.Kind{
		Start: server.StartDefaultZooKeeper, Timeout: time.Second,
		Open: func(t testing.TB, addrs []string, prefix string, n cluster.Node) cluster.Registry {
			return openWith(t, addrs, prefix, time.Second, n)
		},
	}, 4*time.Second)
}
