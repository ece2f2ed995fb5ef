package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/cli/freeport"
	"gopush/internal/cluster/ring"
)

// cluster is a subject of several gopush nodes that share one in-memory redis-server. Each run
// starts new processes. Unless allOwnKeys is set, the first node owns all keys. Subscribers are
// spread over all nodes. Pushes go to the first node or, if pushToNonOwner is set, to the second,
// which must forward them.
//
//	publishers ──> n1 (or n2) ──> n1: owner ── links ──> n2, n3, …: relays
//	                               └─> redis-server       └─> their subscribers
type cluster struct {
	binary         string
	protocol       Protocol
	nodes          int
	pushToNonOwner bool
	allOwnKeys     bool // all nodes own keys, as in production; pushes arrive at the first
}

// nodeCount returns the number of nodes in a cluster.
func (c *Config) nodeCount() int { return cmp.Or(c.Nodes, 3) }

func (c *cluster) name() string {
	if c.allOwnKeys {
		return "cluster-spread " + string(c.protocol)
	}
	if c.pushToNonOwner {
		return "cluster-wrong " + string(c.protocol)
	}
	return "cluster " + string(c.protocol)
}

func (c *cluster) subscriberCodec(t *Target) subscriberCodec { return c.node().subscriberCodec(t) }

func (c *cluster) publisherCodec(t *Target, expire int) publisherCodec {
	return c.node().publisherCodec(t, expire)
}

func (c *cluster) streamOf(key string) string { return c.node().streamOf(key) }

// node returns a single-node subject with the same binary and protocol.
func (c *cluster) node() *gopush { return &gopush{binary: c.binary, protocol: c.protocol} }

func (c *cluster) start(ctx context.Context, opts serverOptions) (*process, error) {
	if c.nodes < 2 {
		return nil, fmt.Errorf("a cluster of %d nodes: want at least 2", c.nodes)
	}
	return startInTempDir("gopush-bench-cluster-", func(dir string) (*process, error) { return c.startIn(ctx, dir, opts) })
}

func (c *cluster) startIn(ctx context.Context, dir string, opts serverOptions) (*process, error) {
	store, err := clusterStore(ctx, opts)
	if err != nil {
		return nil, fmt.Errorf("the store of a cluster: %w", err)
	}
	started, err := c.startNodes(ctx, dir, store.Public, opts)
	p := &process{allOwnKeys: c.allOwnKeys, exited: make(chan struct{}), stop: func() {
		for _, n := range started {
			n.stop()
		}
		store.stop()
	}}
	if err != nil {
		p.stop()
		return nil, err
	}
	for i, n := range started {
		n.Name = nodeName(i)
		p.nodes = append(p.nodes, n.Target)
	}
	p.Target, p.exited = p.nodes[0], started[0].exited
	if c.pushToNonOwner {
		p.Target = p.nodes[1]
	}
	if err := p.awaitOwnerAgreement(ctx); err != nil {
		p.stop()
		return nil, err
	}
	return p, nil
}

// clusterStore returns the store of a cluster. If opts.store is shared, the caller has already
// started that server. Otherwise clusterStore starts a Redis server.
func clusterStore(ctx context.Context, opts serverOptions) (*process, error) {
	if opts.store.IsShared() {
		return &process{Public: opts.address, stop: func() {}}, nil
	}
	return redisStreams().start(ctx, serverOptions{store: opts.store})
}

// startNodes starts all nodes concurrently, because each waits for the others. It returns the nodes
// that started, in order.
func (c *cluster) startNodes(ctx context.Context, dir, store string, opts serverOptions) ([]*process, error) {
	admins, release, err := freeport.Reserve(c.nodes)
	if err != nil {
		return nil, err
	}
	defer release()

	all, errs := make([]*process, c.nodes), make([]error, c.nodes)
	parallel.Each(c.nodes, c.nodes, func(i int) error {
		all[i], errs[i] = start(ctx, "ops", c.binary, c.args(i, admins, dir, store, opts)...)
		return nil
	})
	all = slices.DeleteFunc(all, func(p *process) bool { return p == nil })
	return all, errors.Join(errs...)
}

// args returns the command-line arguments of node i.
func (c *cluster) args(i int, admins []string, dir, store string, opts serverOptions) []string {
	const free = "127.0.0.1:0"
	args := []string{
		"serve", "--node", nodeName(i), "--public", free, "--admin", admins[i], "--ops", free, "--log-level", "error",
		"--drain-rate", "1000000", // The drain rate must not limit how soon clients resume.
		"--data", filepath.Join(dir, nodeName(i)),
	}
	opts.address = store
	if !opts.store.IsShared() {
		opts.store = InRedis
	}
	args = append(args, opts.nodeFlags()...)
	args = append(args, "--cluster.secret", "not secret: nobody else is here", "--cluster.registry", staticRegistry(admins))
	return append(args, c.protocol.userSettings()...)
}

func nodeName(i int) string { return fmt.Sprintf("n%d", i+1) }

// staticRegistry returns the value of cluster.registry for nodes with these admin addresses.
func staticRegistry(admins []string) string {
	nodes := make([]string, len(admins))
	for i, addr := range admins {
		nodes[i] = nodeName(i) + "=" + addr
	}
	return "static:" + strings.Join(nodes, ",")
}

// ringOf returns the ring of the named nodes, each with weight 1.
func ringOf(names []string) *ring.Ring {
	nodes := make([]ring.Node, len(names))
	for i, name := range names {
		nodes[i] = ring.Node{Name: name, Weight: 1}
	}
	return ring.New(nodes)
}

// awaitOwnerAgreement waits until each node reports the expected owners for a sample of 50 keys.
func (p *process) awaitOwnerAgreement(ctx context.Context) error {
	names := make([]string, len(p.nodes))
	for i, n := range p.nodes {
		names[i] = n.Name
	}
	r := ringOf(names)
	ctx, cancel := context.WithTimeout(ctx, 3*replyTimeout)
	defer cancel()
	for i := 0; i < 50*len(p.nodes); {
		key := "key-" + strconv.Itoa(i)
		owner := p.nodes[slices.Index(names, r.Owner(key))]
		at, err := ownerOf(p.nodes[i%len(p.nodes)].Public, key)
		if err == nil && at == owner.Public {
			i++
			continue
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the nodes of a cluster do not agree on who owns what: %s says that %s is owned at %q (%v), want %s",
				p.nodes[i%len(p.nodes)].Name, key, at, err, owner.Public)
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// ownerOf asks a node for the address of the owner of key.
func ownerOf(public, key string) (addr string, err error) {
	var got struct{ Data struct{ Server string } }
	err = getJSON("http://"+public+"/1/server/get?p=2&k="+url.QueryEscape(key), &got)
	return got.Data.Server, err
}
