package testkit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster/ring"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// SessionTimeout is how long a silent node still counts as a member of a cluster with
// ClusterConfig.HasFaults. It is the default of the product.
const SessionTimeout = 6 * time.Second

// Cluster is a group of nodes that form one push service, with their own store and registry.
//
//	pushers, clients ──> member ── link ──> proxy ──> member
//	                       └──> store: Redis or PostgreSQL;  registry: static, ZooKeeper or etcd
type Cluster struct {
	T        *testing.T
	Store    *server.Server   // the Redis server; nil if the store is PostgreSQL
	Postgres *server.Database // the database; nil if the store is Redis
	Registry string           // the value of cluster.registry; a member's flags may override it
	// config is a configuration file that sets cluster.secret, so that a test can reload the
	// secret. If config is empty, the members get the secret from a flag.
	config   string
	direct   bool     // see ClusterConfig.Direct
	timeouts []string // the flags that follow from ClusterConfig.HasFaults
	Flags    []string // flags for all members
	Members  []*Member
}

// Member is a node of a cluster. Its process can be stopped and restarted at the same addresses.
type Member struct {
	*Node
	Cluster *Cluster
	Name    string
	Binary  string      // the path of the gopush binary; "" means the binary under test
	Program []string    // if not nil, the command line that replaces Binary
	Proxy   *FaultProxy // other nodes reach this node through the proxy
	Flags   []string

	Addrs [3]string // the addresses of the public, admin and ops listeners
	data  string    // the directory for its connection records; set by Launch
}

// ClusterSecret is the secret with which the nodes of a test authenticate each other.
const ClusterSecret = "secret of the nodes of a test"

// ClusterConfig describes a cluster. The zero value is three nodes with a static registry.
type ClusterConfig struct {
	Nodes    int // the number of nodes; 0 means three
	Registry func(c *Cluster) string
	Flags    []string // flags for all nodes; a member's own flags override them
	Idle     bool     // if true, NewCluster does not start the nodes
	// HasFaults gives the nodes the timeouts of production, for a test in which a session or a call
	// to the store must time out. By default, the nodes get PatientFlags.
	HasFaults bool
	// Direct makes the nodes advertise their own addresses instead of those of their proxies. A
	// proxy hides a crash, because it still accepts connections. A static registry ignores Direct.
	Direct bool
	// Config is a configuration file that sets cluster.secret. If Config is empty, the nodes get
	// the secret from a flag.
	Config string
	// Postgres is the store. If it is nil, the cluster gets a new Redis server.
	Postgres *server.Database
}

// NewCluster starts a cluster and returns when all of its nodes know each other.
func NewCluster(t *testing.T, cfg ClusterConfig) *Cluster {
	t.Helper()
	c := &Cluster{T: t, Postgres: cfg.Postgres, config: cfg.Config, direct: cfg.Direct, Flags: cfg.Flags}
	c.timeouts = PatientFlags()
	if cfg.HasFaults {
		c.timeouts = []string{"--cluster.session-timeout", SessionTimeout.String()}
	}
	if c.Postgres == nil {
		c.Store = StartStore(t)
	}
	if cfg.Nodes == 0 {
		cfg.Nodes = 3
	}
	for i := range cfg.Nodes {
		c.Add(fmt.Sprintf("n%d", i+1))
	}
	c.Registry = c.StaticRegistry()
	if cfg.Registry != nil {
		c.Registry = cfg.Registry(c)
	}
	if cfg.Idle {
		return c
	}
	c.StartAll()
	return c
}

// StartAll starts all members at once, and waits until they know each other.
func (c *Cluster) StartAll() {
	c.T.Helper()
	launched := make(chan func() error, len(c.Members))
	for _, m := range c.Members {
		launched <- m.Launch()
	}
	for range c.Members {
		if err := (<-launched)(); err != nil {
			c.T.Fatal(err)
		}
	}
	c.AwaitRing(c.Members...)
}

// Add makes another member, which is not started yet.
func (c *Cluster) Add(name string, flags ...string) *Member {
	c.T.Helper()
	m := &Member{Cluster: c, Name: name, Flags: flags, Addrs: FreeAddresses(c.T)}
	m.Proxy = NewFaultProxy(c.T, m.Addrs[1])
	c.Members = append(c.Members, m)
	return m
}

// StaticRegistry returns a static registry setting that lists all members with the addresses of
// their proxies.
func (c *Cluster) StaticRegistry() string {
	var nodes []string
	for _, m := range c.Members {
		nodes = append(nodes, m.Name+"="+m.Proxy.Addr())
	}
	return "static:" + strings.Join(nodes, ",")
}

// Launch starts the member's process. The returned function waits until the node is ready.
func (m *Member) Launch() (ready func() error) {
	m.Cluster.T.Helper()
	if m.data == "" {
		m.data = m.Cluster.T.TempDir()
	}
	advertised := m.Proxy.Addr()
	if m.Cluster.direct {
		advertised = m.Addrs[1]
	}
	flags := slices.Concat([]string{
		"--first-packet-timeout", (2 * WaitTimeout).String(),
		"--node", m.Name, "--public", m.Addrs[0], "--admin", m.Addrs[1], "--ops", m.Addrs[2], "--advertise-admin", advertised,
		"--data", m.data,
		"--cluster.registry", m.Cluster.Registry,
		"--max-stored-per-key", "100000",
	}, m.Cluster.timeouts, m.Cluster.storeFlags(), m.Cluster.secretFlags(), m.Cluster.Flags, m.Flags)
	flags = append(accessFlags(flags), flags...)
	program := m.Program
	if program == nil {
		program = []string{cmp.Or(m.Binary, BinaryPath())}
	}
	m.Node, ready = LaunchNode(m.Cluster.T, m.Cluster.T.TempDir(), program, flags...)
	return ready
}

// storeFlags returns the flags that give members the store of the cluster.
func (c *Cluster) storeFlags() []string {
	if c.Postgres != nil {
		return PostgresFlags(c.Postgres)
	}
	return []string{"--store", "redis", "--redis.address", c.Store.Addr}
}

// secretFlags returns the flags that give members the secret of the cluster.
func (c *Cluster) secretFlags() []string {
	if c.config != "" {
		return []string{"--config", c.config}
	}
	return []string{"--cluster.secret", ClusterSecret}
}

// Start starts a member, or starts it again, and waits until it is ready.
func (m *Member) Start() {
	m.Cluster.T.Helper()
	if err := m.Launch()(); err != nil {
		m.Cluster.T.Fatal(err)
	}
}

// Suspend suspends the process to simulate a hanging machine. The returned function resumes
// it.
func (m *Member) Suspend() (resume func()) {
	m.Cluster.T.Helper()
	p := m.Process
	if err := p.Pause(); err != nil {
		m.Cluster.T.Skip(err)
	}
	return func() { _ = p.Resume() } // Resume cannot fail where Pause has worked.
}

// AwaitRing waits until the ring of each given member consists of exactly these members.
func (c *Cluster) AwaitRing(members ...*Member) {
	c.T.Helper()
	for _, m := range members {
		c.AwaitRingOn(m, members...)
	}
}

// AwaitRingOn waits until the ring of m consists of exactly the given members.
func (c *Cluster) AwaitRingOn(m *Member, members ...*Member) {
	c.T.Helper()
	if !Poll(func() bool { return c.HasRing(m, members) }) {
		c.T.Fatalf("%s does not have the expected ring within %v; its log:\n%s", m.Name, WaitTimeout, m.Stderr)
	}
}

// RingOf returns the ring of the given members.
func RingOf(members []*Member) *ring.Ring {
	var nodes []ring.Node
	for _, m := range members {
		nodes = append(nodes, ring.Node{Name: m.Name, Weight: 1})
	}
	return ring.New(nodes)
}

// HasRing reports whether m uses the ring of the given members. It asks m for the owners of a
// sample of keys, and compares them with the owners in that ring.
func (c *Cluster) HasRing(m *Member, members []*Member) bool {
	for _, owner := range members {
		for _, key := range c.KeysOf(owner, 3, members...) {
			at, err := m.OwnerOf(key)
			if err != nil || at != owner.Addrs[0] {
				return false
			}
		}
	}
	return true
}

// OwnerOf asks a node for the address of the owner of key, as clients of gopush-cluster do.
func (m *Member) OwnerOf(key string) (addr string, err error) {
	resp, err := HTTPClient().Get(m.PublicURL("/2/server/get?p=2&k=" + url.QueryEscape(key)))
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	var got struct {
		Data struct{ Server []string }
		Ret  int
	}
	if err := json.NewDecoder(resp.Body).Decode(&got); err != nil || got.Ret != 0 || len(got.Data.Server) == 0 {
		return "", fmt.Errorf("look up the owner of %s: ret %d, %v", key, got.Ret, err)
	}
	return got.Data.Server[0], nil
}

// KeysOf returns count keys that m owns in a ring of the given members. If none are given, it uses
// all members of the cluster.
func (c *Cluster) KeysOf(m *Member, count int, members ...*Member) (keys []string) {
	c.T.Helper()
	if len(members) == 0 {
		members = c.Members
	}
	r := RingOf(members)
	for i := 0; len(keys) < count; i++ {
		if key := fmt.Sprintf("key-%d", i); r.Owner(key) == m.Name {
			keys = append(keys, key)
		}
	}
	return keys
}

// KeyOf returns one key that a member owns.
func (c *Cluster) KeyOf(m *Member) string {
	c.T.Helper()
	return c.KeysOf(m, 1)[0]
}

// FreeAddresses reserves three loopback addresses that nothing listens on.
func FreeAddresses(t *testing.T) [3]string {
	t.Helper()
	return [3]string{testenv.FreeAddress(t), testenv.FreeAddress(t), testenv.FreeAddress(t)}
}

// KeysOfAll returns one key for each member, in order. Each member owns its key in a ring of
// exactly these members.
func (c *Cluster) KeysOfAll(members ...*Member) (keys []string) {
	for _, m := range members {
		keys = append(keys, c.KeysOf(m, 1, members...)[0])
	}
	return keys
}

// Readyz returns the member's response to GET /readyz.
func (m *Member) Readyz() Response { return DoHTTP(m.Cluster.T, "GET", m.OpsURL("/readyz"), "") }

// ExpectReady waits until each node is ready and its /readyz response contains the argument
// "unavailable", which names an unreachable shared service. If that argument is "", /readyz must
// report no problem.
func (c *Cluster) ExpectReady(unavailable string) {
	c.T.Helper()
	for _, m := range c.Members {
		Eventually(c.T, fmt.Sprintf("%s is ready and reports the outage %q", m.Name, unavailable), func() bool {
			a := m.Readyz()
			return a.Status == http.StatusOK && (a.Body == "ok\n" || unavailable != "") && strings.Contains(a.Body, unavailable)
		})
	}
}
