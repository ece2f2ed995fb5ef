package test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit/server"

	"gopush/internal/ring"
	"gopush/internal/testenv"
)

// cluster is a group of nodes that form one push service, with their own store and registry.
//
//	pushers, clients ──> member ── link ──> gate ──> member
//	                       └──> store: a redis-server;  registry: static, ZooKeeper or etcd
type cluster struct {
	t        *testing.T
	store    *server.Server
	registry string   // the value of cluster.registry; a member's flags may override it
	config   string   // a file that sets cluster.secretFlags, so it can be reloaded; "" uses a flag
	flags    []string // flags for all members
	members  []*member
}

// member is a node of a cluster. Its process can be stopped and restarted at the same addresses.
type member struct {
	*node
	cluster *cluster
	name    string
	binary  string      // "" means the binary under test
	proxy   *faultProxy // other nodes reach this node through the gate
	flags   []string

	addrs [3]string // public, admin and ops
	data  string    // the directory for its connection records; set by launch
}

// clusterSecret is the secret with which the nodes of a test authenticate each other.
const clusterSecret = "secret of the nodes of a test"

// clusterConfig describes a cluster. The zero value is three nodes with a static registry.
type clusterConfig struct {
	nodes    int // 0 means three
	registry func(c *cluster) string
	flags    []string // flags for all nodes; a member's own flags override them
	idle     bool     // start no node yet
	config   string   // a configuration file that sets cluster.secretFlags; "" uses a flag
}

// faultFreeConfig configures a cluster for a test in which nothing fails or hangs. Such a test
// never waits for the store timeout, so the timeout can be longer than any delay on a busy machine.
func faultFreeConfig() clusterConfig {
	return clusterConfig{flags: []string{"--store-timeout", waitTimeout.String()}}
}

// newCluster starts a cluster and returns when all of its nodes know each other.
func newCluster(t *testing.T, cfg clusterConfig) *cluster {
	t.Helper()
	c := &cluster{t: t, store: startStore(t), config: cfg.config, flags: cfg.flags}
	if cfg.nodes == 0 {
		cfg.nodes = 3
	}
	for i := range cfg.nodes {
		c.add(fmt.Sprintf("n%d", i+1))
	}
	if c.registry = c.staticRegistry(); cfg.registry != nil {
		c.registry = cfg.registry(c)
	}
	if cfg.idle {
		return c
	}
	c.startAll()
	return c
}

// startAll starts all members at once, and waits until they know each other.
func (c *cluster) startAll() {
	c.t.Helper()
	launched := make(chan func() error, len(c.members))
	for _, m := range c.members {
		launched <- m.launch()
	}
	for range c.members {
		if err := (<-launched)(); err != nil {
			c.t.Fatal(err)
		}
	}
	c.awaitRing(c.members...)
}

// add makes another member, which is not started yet.
func (c *cluster) add(name string, flags ...string) *member {
	c.t.Helper()
	m := &member{cluster: c, name: name, flags: flags, addrs: freeAddresses(c.t)}
	m.proxy = newFaultProxy(c.t, m.addrs[1])
	c.members = append(c.members, m)
	return m
}

// staticRegistry returns a static registry setting that lists all members with the addresses of
// their gates.
func (c *cluster) staticRegistry() string {
	var nodes []string
	for _, m := range c.members {
		nodes = append(nodes, m.name+"="+m.proxy.addr())
	}
	return "static:" + strings.Join(nodes, ",")
}

// launch starts the member's process. The returned function waits until the node is ready.
func (m *member) launch() (ready func() error) {
	m.cluster.t.Helper()
	if m.data == "" {
		m.data = m.cluster.t.TempDir()
	}
	flags := slices.Concat([]string{
		"--first-packet-timeout", (2 * waitTimeout).String(),
		"--node", m.name, "--public", m.addrs[0], "--admin", m.addrs[1], "--ops", m.addrs[2], "--advertise-admin", m.proxy.addr(),
		"--store", "redis", "--redis.address", m.cluster.store.Addr, "--data", m.data,
		"--cluster.registry", m.cluster.registry, "--cluster.session-timeout", sessionTimeout.String(),
		"--max-stored-per-key", "100000",
	}, m.cluster.secretFlags(), m.cluster.flags, m.flags)
	m.node, ready = launchProgram(m.cluster.t, m.cluster.t.TempDir(), []string{cmp.Or(m.binary, binaryPath())}, flags...)
	return ready
}

// secretFlags returns the flags that give members the secret of the cluster.
func (c *cluster) secretFlags() []string {
	if c.config != "" {
		return []string{"--config", c.config}
	}
	return []string{"--cluster.secret", clusterSecret}
}

// start starts a member, or starts it again, and waits until it is ready.
func (m *member) start() {
	m.cluster.t.Helper()
	if err := m.launch()(); err != nil {
		m.cluster.t.Fatal(err)
	}
}

// suspend suspends the process to simulate a hanging machine. The returned function resumes
// it.
func (m *member) suspend() (resume func()) {
	m.cluster.t.Helper()
	p := m.process
	if err := p.Pause(); err != nil {
		m.cluster.t.Skip(err)
	}
	return func() { _ = p.Resume() } // Resume cannot fail where Pause has worked.
}

// awaitRing waits until the ring of each given member consists of exactly these members.
func (c *cluster) awaitRing(members ...*member) {
	c.t.Helper()
	for _, m := range members {
		c.awaitRingOn(m, members...)
	}
}

// awaitRingOn waits until the ring of m consists of exactly the given members.
func (c *cluster) awaitRingOn(m *member, members ...*member) {
	c.t.Helper()
	if !poll(func() bool { return c.hasRing(m, members) }) {
		c.t.Fatalf("%s does not know within %v what nodes there are; it said:\n%s", m.name, waitTimeout, m.stderr)
	}
}

// ringOf returns the ring of the given members.
func ringOf(members []*member) *ring.Ring {
	var nodes []ring.Node
	for _, m := range members {
		nodes = append(nodes, ring.Node{Name: m.name, Weight: 1})
	}
	return ring.New(nodes)
}

// hasRing reports whether m names the owners that a ring of the given members would name, for a
// sample of keys.
func (c *cluster) hasRing(m *member, members []*member) bool {
	for _, owner := range members {
		for _, key := range c.keysOf(owner, 3, members...) {
			at, err := m.ownerOf(key)
			if err != nil || at != owner.addrs[0] {
				return false
			}
		}
	}
	return true
}

// ownerOf asks a node for the address of the owner of key, as clients of gopush-cluster do.
func (m *member) ownerOf(key string) (addr string, err error) {
	resp, err := httpClient().Get(m.publicURL("/2/server/get?p=2&k=" + url.QueryEscape(key)))
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	var got struct {
		Data struct{ Server []string }
		Ret  int
	}
	if err := json.NewDecoder(resp.Body).Decode(&got); err != nil || got.Ret != 0 || len(got.Data.Server) == 0 {
		return "", fmt.Errorf("who owns %s: ret %d, %v", key, got.Ret, err)
	}
	return got.Data.Server[0], nil
}

// keysOf returns count keys that m owns in a ring of the given members. If none are given, it uses
// all members of the cluster.
func (c *cluster) keysOf(m *member, count int, members ...*member) (keys []string) {
	c.t.Helper()
	if len(members) == 0 {
		members = c.members
	}
	r := ringOf(members)
	for i := 0; len(keys) < count; i++ {
		if key := fmt.Sprintf("key-%d", i); r.Owner(key) == m.name {
			keys = append(keys, key)
		}
	}
	return keys
}

// keyOf returns one key that a member owns.
func (c *cluster) keyOf(m *member) string {
	c.t.Helper()
	return c.keysOf(m, 1)[0]
}

// httpClient returns an HTTP client that times out after patience and does not reuse connections.
func httpClient() *http.Client {
	return &http.Client{Timeout: waitTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
}

// freeAddresses reserves three loopback addresses that nothing listens on.
func freeAddresses(t *testing.T) [3]string {
	t.Helper()
	return [3]string{testenv.FreeAddress(t), testenv.FreeAddress(t), testenv.FreeAddress(t)}
}

// timeoutContext returns a context that times out after patience.
func timeoutContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}
