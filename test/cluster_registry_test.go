package test

import (
	"testing"

	"gopush/internal/testkit/server"
)

// registryServer is a ZooKeeper or etcd server.
type registryServer struct {
	*server.Server
	scheme string
}

// setting returns the value of cluster.registry that selects this server.
func (s *registryServer) setting() string { return s.scheme + "://" + s.Addr + "/test" }

// settingThrough returns the value of cluster.registry for a node that reaches the server through
// g.
func (s *registryServer) settingThrough(g *faultProxy) string {
	return s.scheme + "://" + g.addr() + "/test"
}

func startZooKeeper(t *testing.T) *registryServer {
	t.Helper()
	return &registryServer{server.StartZooKeeper(t), "zookeeper"}
}

func startEtcd(t *testing.T) *registryServer {
	t.Helper()
	return &registryServer{server.StartEtcd(t), "etcd"}
}
