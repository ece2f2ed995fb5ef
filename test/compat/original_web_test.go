package compat

import (
	"cmp"
	"crypto/sha1"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync"

	"github.com/go-zookeeper/zk"

	"gopush/internal/testkit"
)

// These are the result codes that a web process returns in the field "ret".
const (
	retOK       = 0
	retNoServer = 1001
	retInternal = 65535
)

// originalWeb imitates a web process of gopush-cluster, without its HTTP interface.
type originalWeb struct {
	o        *originals
	zk       *zk.Conn
	lock     string
	messages messageProcesses
	changes  chan nodeChange

	mu sync.Mutex
	// nodes holds the known nodes by name. The mutex mu guards this field and ring.
	nodes map[string]*originalNode
	ring  originalRing
}

// originalNode is a node as it is registered in ZooKeeper.
type originalNode struct {
	cometEntry
	remote *rpcConn // the RPC connection to the node; nil until it is dialed
}

// nodeChange describes a change of a node in ZooKeeper. If the field gone is true, the node has
// disappeared. Otherwise, the node has just appeared if the field node is nil, and its details were
// read if that field is set.
type nodeChange struct {
	name string
	node *originalNode
	gone bool
}

func (o *originals) startWeb() *originalWeb {
	w := &originalWeb{
		o: o, zk: o.connect(), lock: o.prefix + "/gopush-migrate-lock", changes: make(chan nodeChange, 1024),
		messages: messageProcesses{known: map[string]*rpcConn{}}, nodes: map[string]*originalNode{},
	}
	go w.messages.watch(o, w.zk)
	go w.watchNodes()
	go w.applyChanges()
	return w
}

func (w *originalWeb) root() string { return w.o.prefix + "/gopush-cluster-comet" }

func (w *originalWeb) known() map[string]*originalNode {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.nodes)
}

// watchNodes reports the nodes that appear in ZooKeeper or disappear from it.
func (w *originalWeb) watchNodes() {
	for {
		names, _, changed, err := w.zk.ChildrenW(w.root())
		if err != nil || len(names) == 0 {
			for name := range w.known() {
				w.changes <- nodeChange{name: name, gone: true}
			}
			if !w.o.sleep(retryDelay) {
				return
			}
			continue
		}
		known := w.known()
		for _, name := range names {
			if known[name] == nil {
				w.changes <- nodeChange{name: name}
			}
		}
		for name := range known {
			if !slices.Contains(names, name) {
				w.changes <- nodeChange{name: name, gone: true}
			}
		}
		select {
		case <-changed:
		case <-w.o.ended:
			return
		}
	}
}

// watchNode reports the entry of the node's first process until the node disappears. If the node
// has no process, it tries again later.
func (w *originalWeb) watchNode(name string) {
	dir := path.Join(w.root(), name)
	for {
		children, _, changed, err := w.zk.ChildrenW(dir)
		if errors.Is(err, zk.ErrNoNode) {
			return
		}
		var node *originalNode
		if err == nil && len(children) > 0 {
			node, err = w.readEntry(path.Join(dir, slices.Min(children)))
		}
		if err != nil || node == nil {
			if !w.o.sleep(retryDelay) {
				return
			}
			continue
		}
		w.changes <- nodeChange{name: name, node: node}
		select {
		case <-changed:
		case <-w.o.ended:
			return
		}
	}
}

func (w *originalWeb) readEntry(znode string) (*originalNode, error) {
	node := new(originalNode)
	data, _, err := w.zk.Get(znode)
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(data, &node.cometEntry); err != nil {
		return nil, err
	}
	if len(node.RPC) == 0 {
		return nil, errors.New("no rpc address")
	}
	node.remote, err = w.o.dial("CometRPC", node.RPC[0], 1)
	return node, err
}

// applyChanges rebuilds the ring after each change and sends it to all nodes.
func (w *originalWeb) applyChanges() {
	for {
		var c nodeChange
		select {
		case c = <-w.changes:
		case <-w.o.ended:
			return
		}
		nodes := w.known()
		old := nodes[c.name]
		switch {
		case c.gone:
			delete(nodes, c.name)
		case c.node == nil:
			nodes[c.name] = &originalNode{Weight: 1}
			go w.watchNode(c.name)
		default:
			nodes[c.name] = c.node
		}
		weights := map[string]int{}
		for name, node := range nodes {
			weights[name] = node.Weight
		}
		w.mu.Lock()
		w.nodes, w.ring = nodes, newOriginalRing(weights)
		w.mu.Unlock()
		if old != nil && old.remote != nil {
			old.remote.close()
		}
		if c.gone || c.node != nil {
			w.migrate(c, weights)
		}
	}
}

// migrate sends the weights of all nodes to every node, unless another web process holds the lock.
// Like the original, it never releases the lock if it fails to write the node's details.
func (w *originalWeb) migrate(c nodeChange, weights map[string]int) {
	if _, err := w.zk.Create(w.lock, []byte("1"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		return
	}
	var migrating sync.WaitGroup
	for _, node := range w.known() {
		if node.remote != nil {
			// If the call fails, the node is notified at the next change.
			migrating.Go(func() { _ = node.remote.call("CometRPC.Migrate", &MigrateArgs{weights}, new(int)) })
		}
	}
	migrating.Wait()
	if c.node != nil {
		data, err := json.Marshal(c.node.cometEntry)
		if err != nil {
			return
		}
		if _, err := w.zk.Set(path.Join(w.root(), c.name), data, -1); err != nil {
			return
		}
	}
	_ = w.zk.Delete(w.lock, -1) // The original also ignores this error.
}

// nodeOf returns the node of a key, or nil.
func (w *originalWeb) nodeOf(key string) *originalNode {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[w.ring.owner(key)]
}

// server returns the address to which a client of key should connect.
func (w *originalWeb) server(key string) (addr string, ret int) {
	node := w.nodeOf(key)
	if node == nil || len(node.TCP) == 0 {
		return "", retNoServer
	}
	return node.TCP[0], retOK
}

// push pushes a message to a key.
func (w *originalWeb) push(key, msg string, expire uint) (ret int) {
	node := w.nodeOf(key)
	if node == nil || node.remote == nil {
		return retNoServer
	}
	if node.remote.call("CometRPC.PushPrivate", &PushArgs{key, json.RawMessage(msg), expire}, new(int)) != nil {
		return retInternal
	}
	return retOK
}

// pushMany pushes a message to several keys, and returns those that failed.
func (w *originalWeb) pushMany(keys []string, msg string, expire uint) (ret int, failed []string) {
	of := map[*originalNode][]string{}
	for _, key := range keys {
		node := w.nodeOf(key)
		if node == nil || node.remote == nil {
			return retNoServer, nil
		}
		of[node] = append(of[node], key)
	}
	for node, keys := range of {
		var reply PushManyReply
		if node.remote.call("CometRPC.PushPrivates", &PushManyArgs{keys, json.RawMessage(msg), expire}, &reply) != nil {
			reply.FKeys = keys
		}
		failed = append(failed, reply.FKeys...)
	}
	return retOK, failed
}

// stored returns the messages of key after the given ID.
func (w *originalWeb) stored(key string, after int64) (msgs []*testkit.RPCMessage, ret int) {
	var reply GetReply
	if w.messages.call("MessageRPC.GetPrivate", &GetArgs{after, key}, &reply) != nil {
		return nil, retInternal
	}
	return reply.Msgs, retOK
}

// awaitNodes waits until the web process knows exactly the named nodes and the given number of
// message processes.
func (w *originalWeb) awaitNodes(messages int, names ...string) {
	w.o.t.Helper()
	slices.Sort(names)
	testkit.Eventually(w.o.t, fmt.Sprintf("a web process sees the nodes %q and %d message processes", names, messages), func() bool {
		nodes := w.known()
		for _, node := range nodes {
			if node.remote == nil {
				return false
			}
		}
		w.messages.mu.Lock()
		defer w.messages.mu.Unlock()
		return len(w.messages.known) == messages && slices.Equal(slices.Sorted(maps.Keys(nodes)), names)
	})
}

// originalRing is the ketama hash ring of gopush-cluster.
type originalRing []originalPoint

type originalPoint struct {
	hash uint32
	name string
}

func newOriginalRing(weights map[string]int) (r originalRing) {
	for name, weight := range weights {
		for i := 1; i <= 255*weight; i++ {
			r = append(r, originalPoint{ketamaPoint(fmt.Sprintf("%s:%d", name, i)), name})
		}
	}
	slices.SortFunc(r, func(a, b originalPoint) int { return cmp.Compare(a.hash, b.hash) })
	return r
}

func ketamaPoint(s string) uint32 {
	digest := sha1.Sum([]byte(s))
	return binary.BigEndian.Uint32(digest[len(digest)-4:])
}

// owner returns the node that owns key, or "" if the ring is empty.
func (r originalRing) owner(key string) string {
	if len(r) == 0 {
		return ""
	}
	at, _ := slices.BinarySearchFunc(r, ketamaPoint(key), func(p originalPoint, at uint32) int { return cmp.Compare(p.hash, at) })
	return r[at%len(r)].name
}
