package testkit

import (
	"testing"

	"gopush/internal/testkit/server"
)

// RegistryServer is a ZooKeeper or etcd server.
type RegistryServer struct {
	*server.Server
	scheme string
}

// Setting returns the value of cluster.registry that selects this server.
func (s *RegistryServer) Setting() string { return s.scheme + "://" + s.Addr + "/test" }

// SettingThrough returns the value of cluster.registry for a node that reaches the server through
// the given proxy.
func (s *RegistryServer) SettingThrough(g *FaultProxy) string {
	return s.scheme + "://" + g.Addr() + "/test"
}

// StartZooKeeper starts a ZooKeeper server as the registry of a cluster.
func StartZooKeeper(t *testing.T) *RegistryServer {
	t.Helper()
	return &RegistryServer{server.StartZooKeeper(t), "zookeeper"}
}

// StartEtcd starts an etcd server as the registry of a cluster.
func StartEtcd(t *testing.T) *RegistryServer {
	t.Helper()
	return &RegistryServer{server.StartEtcd(t), "etcd"}
}
