package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"gopush/test/proof"
	"gopush/test/proof/lab"
)

const (
	nodes  = 3
	apiKey = "secret of those who push"

	publicPort    = "6969" // of every node
	redisPort     = 6379
	adminPort     = 6970
	etcdPort      = 2379
	zooKeeperPort = 2181
)

// Setup describes a cluster. Binary and Dir are required. By default, the cluster has a static
// registry and one Redis server.
type Setup struct {
	Binary   string   // path of gopush
	Dir      string   // directory for logs and server data
	Registry Registry // "" means Static
	Shards   int      // shards of a Redis Cluster, at least three; 0 means no Redis Cluster
	Replicas int      // replicas per shard
	Wait     int      // redis.wait_replicas
	Flags    []string // flags for all nodes

	// Sentinels is the number of Sentinels that watch one master and its Replicas. If it is set,
	// Shards must be 0.
	Sentinels int
	// StoreDelay is added to every round trip between a node and the store.
	StoreDelay time.Duration
	// Released is the binary of the last node. If it is empty, all nodes run Binary.
	Released string
}

// Registry is a kind of registry.
type Registry string

// The kinds of registries.
const (
	Static    Registry = "static"
	Etcd      Registry = "etcd"
	ZooKeeper Registry = "ZooKeeper"
)

// Network is a cluster in a lab.
type Network struct {
	*proof.Topology

	setup            Setup
	lab              *lab.Lab
	devices, pushers *lab.Host
	operator         *lab.Host // host for readiness checks, which is never cut off
	nodes            []*lab.Host
	// for a Redis Cluster, the first server of each shard, then the second, …; Sentinels come last
	store    []*lab.Host
	registry []*lab.Host // empty for a static registry
	servers  serverGroup // nil for a single Redis server
}

// New returns a cluster that is not started yet. Its Topology.Close closes the lab.
func New(setup Setup) (*Network, error) {
	l, err := lab.New()
	if err != nil {
		return nil, err
	}
	n := &Network{setup: setup, lab: l}
	if err := n.build(); err != nil {
		l.Close()
		return nil, err
	}
	return n, nil
}

func (n *Network) build() error {
	if n.setup.Registry == "" {
		n.setup.Registry = Static
	}
	if err := n.addHosts(); err != nil {
		return err
	}
	n.Topology = &proof.Topology{
		Name: n.name(), Dial: n.dial, APIKey: apiKey, MayLose: n.mayLose(),
		MayVanish: n.mayVanish(),
		Close:     func() error { n.lab.Close(); return nil },
	}
	n.addStore()
	registry := n.addRegistry()
	for i, h := range n.nodes {
		binary, isReleased := n.setup.Binary, n.setup.Released != "" && i == nodes-1
		if isReleased {
			binary = n.setup.Released
		}
		node := proof.NewMember(binary, h.Name, h.IP, n.setup.Dir, registry, n.redisAddress(), n.flags()...)
		node.IsReleased = isReleased
		n.place(node.Process, h, n.readyz(node.Ops))
		n.Nodes = append(n.Nodes, node)
	}
	if n.setup.StoreDelay == 0 {
		return nil
	}
	delay := lab.OneWay(n.nodes, n.store, lab.Rule{Late: n.setup.StoreDelay})
	return n.lab.Fault("delay", delay...).Inject(context.Background())
}

// redisAddress returns the setting redis.address.
func (n *Network) redisAddress() string {
	hosts := n.store
	if n.setup.Sentinels > 0 {
		hosts = hosts[len(hosts)-n.setup.Sentinels:]
	}
	return strings.Join(n.addrs(hosts, redisPort), ",")
}

func (n *Network) addHosts() (err error) {
	add := func(name string, to *[]*lab.Host) {
		h, failed := n.lab.Host(name)
		err = errors.Join(err, failed)
		*to = append(*to, h)
	}
	for i := range nodes {
		add(fmt.Sprintf("n%d", i+1), &n.nodes)
	}
	if n.setup.Registry != Static {
		add("registry", &n.registry)
	}
	for i := range max(1, n.setup.Shards) * (1 + n.setup.Replicas) {
		add(fmt.Sprintf("store%d", i+1), &n.store)
	}
	for i := range n.setup.Sentinels {
		add(fmt.Sprintf("sentinel%d", i+1), &n.store)
	}
	var people []*lab.Host
	for _, name := range []string{"devices", "pushers", "operator"} {
		add(name, &people)
	}
	n.devices, n.pushers, n.operator = people[0], people[1], people[2]
	return err
}

func (n *Network) name() string {
	store := "Redis"
	if n.setup.Shards > 0 {
		store = fmt.Sprintf("Redis Cluster with %d replicas, wait_replicas = %d", n.setup.Replicas, n.setup.Wait)
	}
	if n.setup.Sentinels > 0 {
		store = fmt.Sprintf("Sentinel with %d replicas, wait_replicas = %d", n.setup.Replicas, n.setup.Wait)
	}
	if n.setup.StoreDelay > 0 {
		store += fmt.Sprintf(", %d ms away", n.setup.StoreDelay.Milliseconds())
	}
	if n.setup.Released != "" {
		store += ", one node of the released version"
	}
	return fmt.Sprintf("network of three nodes, %s, %s", n.setup.Registry, store)
}

// mayLose returns the value for Topology.MayLose.
func (n *Network) mayLose() string {
	if n.setup.Wait < n.setup.Replicas {
		return "Redis answers before its replicas have what it answers, and one of them takes its place"
	}
	return ""
}

// mayVanish returns the value for Topology.MayVanish.
func (n *Network) mayVanish() string {
	if n.setup.Replicas > 0 {
		return "who reads what is stored reads what a Redis has, which its replicas may not have"
	}
	return ""
}

func (n *Network) flags() []string {
	flags := []string{
		"--api-keys", "pushers:" + apiKey, "--public-without-auth", "--redis.wait-replicas", fmt.Sprint(n.setup.Wait),
	}
	if n.setup.Sentinels > 0 {
		flags = append(flags, "--redis.sentinel-master", masterName)
	}
	return append(flags, n.setup.Flags...)
}

// dial connects a device or a pusher to a node.
func (n *Network) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if strings.HasSuffix(addr, ":"+publicPort) {
		return n.devices.DialContext(ctx, network, addr)
	}
	return n.pushers.DialContext(ctx, network, addr)
}

func (n *Network) addrs(hosts []*lab.Host, port int) (addrs []string) {
	for _, h := range hosts {
		addrs = append(addrs, h.Addr(port))
	}
	return addrs
}
