package zookeeper_test

import (
	"testing"
	"time"

	"gopush/internal/cluster/registrytest"
	"gopush/internal/testkit/server"
)

// A ZooKeeper with default settings raises the requested timeout to 4 s, and the registry uses that
// value.
func TestDefaultZooKeeperRaisesTimeout(t *testing.T) {
	t.Parallel()
	registrytest.RunWithGrantedTimeout(t, registrytest.Kind{Start: server.StartDefaultZooKeeper, Open: open, Timeout: time.Second}, 4*time.Second)
}
