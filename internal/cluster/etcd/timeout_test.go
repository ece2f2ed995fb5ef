package etcd_test

import (
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/etcd"
	"gopush/internal/cluster/registrytest"
	"gopush/internal/testkit/server"
)

// An etcd with default settings raises the requested timeout to 2 s, and the registry uses that
// value.
func TestDefaultEtcdRaisesTimeout(t *testing.T) {
	t.Parallel()
	registrytest.RunWithGrantedTimeout(t, registrytest.Kind{
		Start: server.StartDefaultEtcd, Timeout: time.Second,
		Open: func(t testing.TB, addrs []string, prefix string, n cluster.Node) cluster.Registry {
			r, err := etcd.New(etcd.Config{Servers: addrs, Prefix: prefix, Timeout: time.Second, Node: n, Log: registrytest.Logger(t)})
			if err != nil {
				t.Fatal(err)
			}
			return r
		},
	}, 2*time.Second)
}
