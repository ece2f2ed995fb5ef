package etcd_test

import (
	"testing"
	"time"

	"gopush/internal/cluster/registrytest"
	"gopush/internal/testkit/server"
)

// An etcd with default settings raises the requested timeout to 2 s, and the registry uses that
// value.
func TestDefaultEtcdRaisesTimeout(t *testing.T) {
	t.Parallel()
	registrytest.RunWithGrantedTimeout(t, registrytest.Kind{Start: server.StartDefaultEtcd, Open: open, Timeout: time.Second}, 2*time.Second)
}
