package proof

import (
	"fmt"
	"strings"
	"time"

	"gopush/internal/testkit/server"
)

// clusterSecret is the secret with which the nodes of a run authenticate to each other.
const clusterSecret = "secret of the nodes of a proof"

// sessionTimeout is the time after which a silent node is removed from the cluster.
const sessionTimeout = 2 * time.Second

// NewCluster returns a topology of three nodes that share a redis-server with an append-only file.
// The registry must be "store", "static" or "etcd"; for "etcd", the topology includes an etcd
// server. The flags are passed to all nodes.
func NewCluster(binary, dir, registry string, flags ...string) (*Topology, error) {
	t := &Topology{Name: "three nodes, Redis, " + registry}
	hosts, err := freeHosts(5)
	if err != nil {
		return nil, err
	}
	store := NewRedis("store", hosts[3], dir)
	t.Store, t.storeAddrs = []*server.Process{store}, []string{hosts[3] + ":6379"}
	setting := registry
	switch registry {
	case "store":
		t.Name += " registry"
	case "static":
		setting = staticRegistry(hosts[:3])
	case "etcd":
		setting = "etcd://" + hosts[4] + ":2379/proof"
		t.Registry = []*server.Process{NewEtcd("registry", hosts[4], dir)}
	}
	for i, host := range hosts[:3] {
		t.Nodes = append(t.Nodes, NewClusterNode(binary, nodeName(i), host, dir, setting, t.storeAddrs[0], flags...))
	}
	return t, nil
}

func nodeName(i int) string { return fmt.Sprintf("n%d", i+1) }

func staticRegistry(hosts []string) string {
	var nodes []string
	for i, host := range hosts {
		nodes = append(nodes, nodeName(i)+"="+host+":6970")
	}
	return "static:" + strings.Join(nodes, ",")
}

// NewClusterNode returns a cluster node that listens on the given host and keeps its log in dir.
// The parameters registry and store are the values of the settings cluster.registry and
// redis.address.
func NewClusterNode(binary, name, host, dir, registry, store string, flags ...string) *Node {
	return newMember(binary, name, host, dir, registry, append([]string{"--store", "redis", "--redis.address", store}, flags...))
}

// NewPostgresNode is like NewClusterNode for a node that uses the PostgreSQL database at url.
func NewPostgresNode(binary, name, host, dir, registry, url string, flags ...string) *Node {
	return newMember(binary, name, host, dir, registry, append([]string{"--store", "postgres", "--postgres.url", url}, flags...))
}

func newMember(binary, name, host, dir, registry string, flags []string) *Node {
	return newNode(binary, name, host, dir, append([]string{
		"--node", name,
		"--cluster.registry", registry, "--cluster.secret", clusterSecret, "--cluster.session-timeout", sessionTimeout.String(),
	}, flags...)...)
}

// NewRedis returns a redis-server at host, port 6379, with its files in dir. Acknowledged writes
// survive a restart of the process.
func NewRedis(name, host, dir string, args ...string) *server.Process {
	// Only with "appendfsync always" does Redis write every command to its file before it replies.
	defaults := []string{
		"--appendonly", "yes", "--appendfsync", "always",
		"--appendfilename", name + ".aof", "--appenddirname", name, "--protected-mode", "no",
	}
	return server.NewRedis(name, host+":6379", dir, append(defaults, args...)...)
}

// NewEtcd returns an etcd at host, port 2379, with its data in dir.
func NewEtcd(name, host, dir string) *server.Process {
	return server.NewEtcd(name, host+":2379", dir, "--heartbeat-interval", "50", "--election-timeout", "500")
}
