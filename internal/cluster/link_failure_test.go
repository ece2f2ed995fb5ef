package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/static"
	"gopush/internal/message"
	"gopush/internal/store/memory"
)

// faultyDialer is a node's dialer with fault injection. Its method cut closes connections, and its
// method freeze silently discards their data.
type faultyDialer struct {
	next func(context.Context, string) (net.Conn, error) // dials without faults

	mu      sync.Mutex
	blocked map[string]bool // addresses that cannot be reached
	frozen  map[string]bool // addresses whose traffic is discarded in both directions
	conns   []*faultyConn
}

type faultyConn struct {
	net.Conn
	dialer *faultyDialer
	addr   string
	dead   bool // the connection's data is discarded; guarded by dialer.mu
}

func newFaultyDialer() *faultyDialer {
	return &faultyDialer{blocked: map[string]bool{}, frozen: map[string]bool{}}
}

func (w *faultyDialer) install(cfg *cluster.Config) { w.next, cfg.Links.Dial = cfg.Links.Dial, w.dial }

func (w *faultyDialer) dial(ctx context.Context, addr string) (net.Conn, error) {
	w.mu.Lock()
	cut := w.blocked[addr] || w.frozen[addr]
	w.mu.Unlock()
	if cut {
		return nil, errors.New("cut")
	}
	conn, err := w.next(ctx, addr)
	if err != nil {
		return nil, err
	}
	c := &faultyConn{Conn: conn, dialer: w, addr: addr}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conns = append(w.conns, c)
	return c, nil
}

// cut closes the connections to n and fails new ones, until restore is called.
func (w *faultyDialer) cut(n *node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blocked[n.addr] = true
	for _, c := range w.conns {
		if c.addr == n.addr {
			c.Close()
		}
	}
}

// freeze discards the traffic to and from n and fails new connections, until restore is called.
func (w *faultyDialer) freeze(n *node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.frozen[n.addr] = true
	for _, c := range w.conns {
		c.dead = c.dead || c.addr == n.addr
	}
}

func (w *faultyDialer) restore(n *node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.blocked, n.addr)
	delete(w.frozen, n.addr)
}

func (c *faultyConn) isDead() bool {
	c.dialer.mu.Lock()
	defer c.dialer.mu.Unlock()
	return c.dead
}

func (c *faultyConn) Write(b []byte) (int, error) {
	if c.isDead() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *faultyConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || !c.isDead() {
			return n, err
		}
	}
}

// startWithFaultyDialer starts three nodes, the first of which dials through the returned dialer.
func startWithFaultyDialer(t *testing.T) (*fakeRegistry, sharedStore, []*node, *faultyDialer) {
	t.Helper()
	w := newFaultyDialer()
	b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{MaxStoredPerKey: 100_000})}
	nodes := []*node{b.start(t, store, "n1", w.install), b.start(t, store, "n2", nil), b.start(t, store, "n3", nil)}
	waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
	return b, store, nodes, w
}

func (n *node) storeLocally(t *testing.T, key, payload string) {
	t.Helper()
	if r := n.hub.Publish(t.Context(), []message.Push{{Key: key, Payload: []byte(payload), Expire: time.Minute}}); r[0].Err != nil {
		t.Fatal(r[0].Err)
	}
}

// A node stores a forwarded push for a key that another node owns, while the link to that owner is
// down. The owner's subscriber must get the message once the link is up again.
func TestNonOwnerWriteIsReportedAfterReconnect(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes, w := startWithFaultyDialer(t)
		key := ownedKeys(nodes)[2]
		nodes[2].subscribe(t, key)
		nodes[2].push(t, key, "1", time.Minute)
		w.cut(nodes[2])
		waitFor(t, "the link is down", func() bool { return !nodes[0].links.To("n3").Up() })
		nodes[0].storeLocally(t, key, "2")
		w.restore(nodes[2])
		waitFor(t, "the link is up", func() bool { return nodes[0].links.To("n3").Up() })
		nodes[2].wantPayloads(t, key, "1", "2")
	})
}

// A key has moved to a new node. The old owner has not learned of that yet and has no link to the
// new node, so it stores a pushed message itself. A subscriber on the new node must still get the
// message.
func TestMessageOfOldOwnerReachesNewOwner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{MaxStoredPerKey: 100_000})}
		nodes := []*node{b.start(t, store, "n1", nil), b.start(t, store, "n2", nil)}
		waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
		nodes[0].registry.setReporting(false)
		third := b.start(t, store, "n3", nil)
		waitFor(t, "the third node has joined", third.Joined)
		key := ""
		for k := 0; key == ""; k++ {
			if candidate := fmt.Sprint("key", k); third.Owns(candidate) && nodes[0].Owns(candidate) {
				key = candidate
			}
		}
		third.subscribe(t, key)
		nodes[0].push(t, key, "1", time.Minute)
		nodes[0].registry.setReporting(true)
		waitFor(t, "the first node knows the third", func() bool { l := nodes[0].links.To("n3"); return l != nil && l.Up() })
		third.wantPayloads(t, key, "1")
	})
}

// A node with an outdated ring stores a message and notifies the key's former owner. When it learns
// of the new owner, it must notify that node too.
func TestNonOwnerWriteIsReportedToNewOwner(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
		nodes := []*node{b.start(t, store, "n1", nil), b.start(t, store, "n2", nil)}
		waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
		nodes[0].registry.setReporting(false)
		third := b.start(t, store, "n3", nil)
		waitFor(t, "the third node has joined", third.Joined)
		key := ""
		for k := 0; key == ""; k++ {
			if candidate := fmt.Sprint("key", k); third.Owns(candidate) && !nodes[0].Owns(candidate) {
				key = candidate
			}
		}
		third.subscribe(t, key)
		nodes[0].subscribe(t, key)
		nodes[0].storeLocally(t, key, "1")
		waitFor(t, "the former owner was notified", func() bool { return nodes[0].Stats.NonOwnerWrites.Load() == 1 })
		nodes[0].registry.setReporting(true)
		third.wantPayloads(t, key, "1")
	})
}

// The owner hangs while a client subscribes on another node. The messages that the owner stores
// from then on arrive late, but are not lost.
func TestSubscribeWhileOwnerHangsLosesNoMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes, w := startWithFaultyDialer(t)
		key := ownedKeys(nodes)[2]
		w.freeze(nodes[2])
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := nodes[0].StartReceiving(ctx, key); err == nil {
			t.Fatal("started to receive a key whose owner hangs")
		}
		if _, _, _, err := nodes[0].Subscribe(nodes[0].sink.id, key, 1); err != nil {
			t.Fatal(err)
		}
		nodes[2].push(t, key, "1", time.Minute)
		waitFor(t, "the link is down", func() bool { return !nodes[0].links.To("n3").Up() })
		w.restore(nodes[2])
		waitFor(t, "the link is up", func() bool { return nodes[0].links.To("n3").Up() })
		nodes[2].push(t, key, "2", time.Minute)
		nodes[0].wantPayloads(t, key, "1", "2")
	})
}

func TestKickReportsUnreachableNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes, w := startWithFaultyDialer(t)
		for _, n := range nodes {
			n.subscribe(t, "k")
		}
		w.cut(nodes[2])
		waitFor(t, "the link is down", func() bool { return !nodes[0].links.To("n3").Up() })
		wantKickToFail(t, nodes[0])
	})
}

func TestKickFailsIfALinkBreaksMeanwhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes, w := startWithFaultyDialer(t)
		w.freeze(nodes[2])
		wantKickToFail(t, nodes[0])
	})
}

// wantKickToFail checks that a Kick at n reports the failure of a node in the ring.
func wantKickToFail(t *testing.T, n *node) {
	t.Helper()
	_, err := n.Kick(t.Context(), "k")
	if _, isOutsideRing := errors.AsType[message.MissingNodes](err); err == nil || isOutsideRing {
		t.Errorf("Kick() = %#v, want the error of a node in the ring", err)
	}
}

// After the ring changes during subscriptions, a node has no relays left for keys that it owns.
func TestRingChangeEndsRelaysOfOwnedKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes := startThreeNodes(t)
		n := nodes[0]
		stop := make(chan struct{})
		var busy sync.WaitGroup
		for g := range 4 {
			busy.Go(func() {
				for i := 0; ; i++ {
					select {
					case <-stop:
						return
					default:
					}
					key := fmt.Sprint("key", g, " ", i%50)
					if c, _, _, err := n.Subscribe(n.sink.id, key, 1); err == nil {
						n.Unsubscribe(n.sink.id, c)
					}
					if i%10 == 9 {
						// Let the simulated clock advance. The ring changes at full milliseconds too, so
						// the next round runs at the same time as a change.
						time.Sleep(time.Millisecond)
					}
				}
			})
		}
		for range 100 {
			nodes[1].registry.remove()
			time.Sleep(2 * time.Millisecond)
			nodes[1].Join(t.Context())
			time.Sleep(2 * time.Millisecond)
		}
		nodes[1].registry.remove()
		nodes[2].registry.remove()
		waitFor(t, "the node is alone", func() bool { return len(n.Nodes()) == 1 })
		close(stop)
		busy.Wait()
		waitFor(t, "the node relays nothing", func() bool { return len(n.RelayCounts()) == 0 })
		for g := range 4 {
			for i := range 50 {
				key := fmt.Sprint("key", g, " ", i)
				waitFor(t, key+" is received by its owner", func() bool { n.StartReceiving(t.Context(), key); return n.Receiving(key) })
			}
		}
	})
}

// If the ring changes while a relay starts, Hub.StartRelay can be called for a key that this node
// owns. The call must have no effect.
func TestRelayOfOwnedKeyHasNoEffect(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes := startThreeNodes(t)
		n := nodes[0]
		key := ownedKeys(nodes)[0]
		n.hub.StartRelay(key)
		if _, _, err := n.SubscribePattern(n.sink.id, "key*", 2); err != nil {
			t.Fatal(err)
		}
		n.push(t, key, "1", time.Minute)
		if got := payloadsOf(n.sink.messages("key*")); !slices.Equal(got, []string{"1"}) {
			t.Errorf("the pattern's subscriber received %q, want 1", got)
		}
	})
}

// startStaticNodes starts three nodes with static registries, the first of which dials through the
// returned dialer.
func startStaticNodes(t *testing.T) ([]*node, *faultyDialer) {
	t.Helper()
	w := newFaultyDialer()
	b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
	var list []cluster.Node
	for _, name := range []string{"n1", "n2", "n3"} {
		list = append(list, cluster.Node{Name: name, Weight: 1, Admin: []string{b.network.listen()}})
	}
	var nodes []*node
	for i, self := range list {
		r, err := static.New(self, list)
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, b.startAt(t, self.Admin[0], store, self.Name, func(cfg *cluster.Config) {
			cfg.Registry = r
			if i == 0 {
				w.install(cfg)
			}
		}))
	}
	waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
	return nodes, w
}

func TestStaticNodeReturnsToRingAfterOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes, w := startStaticNodes(t)
		w.cut(nodes[2])
		waitFor(t, "n1 has removed n3 from its ring", func() bool { return len(nodes[0].Nodes()) == 2 })
		w.restore(nodes[2])
		waitFor(t, "n1 has n3 in its ring again", func() bool { return len(nodes[0].Nodes()) == 3 })
	})
}

// The key moves to another node after Receiving has returned true and before Subscribe is called.
// The subscriber must still receive every later message, however late the new owner starts to send.
func TestSubscribeDuringOwnerChangeLosesNoMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newFaultyDialer()
		b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{})}
		nodes := []*node{b.start(t, store, "n1", w.install), b.start(t, store, "n2", nil)}
		waitFor(t, "all links are up", func() bool { return allLinked(nodes) })
		key := ownedKeys(nodes)[0]
		if err := nodes[0].StartReceiving(t.Context(), key); err != nil || !nodes[0].Receiving(key) {
			t.Fatal("the owner is not receiving its key", err)
		}
		// n1 gives up its keys, and from now on receives their messages from n2
		nodes[0].registry.remove()
		waitFor(t, "the other node owns it", func() bool { return nodes[1].Owns(key) && !nodes[0].Owns(key) })
		w.freeze(nodes[1])
		if _, _, _, err := nodes[0].Subscribe(nodes[0].sink.id, key, 1); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			if r := nodes[1].push(t, key, fmt.Sprint(i), time.Minute); r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		waitFor(t, "the link is down", func() bool { return !nodes[0].links.To("n2").Up() })
		w.restore(nodes[1])
		waitFor(t, "the link is up", func() bool { return nodes[0].links.To("n2").Up() })
		nodes[1].push(t, key, "3", time.Minute)
		nodes[0].wantPayloads(t, key, "0", "1", "2", "3")
	})
}

// The owner refuses to send a key's messages until a reload has raised its max_key_bytes.
func TestRefusedRelayTriesAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes := startThreeNodes(t)
		owner, relay, key := nodes[0], nodes[1], ownedKeys(nodes)[0]
		owner.hub.SetLimits(1, 1<<20, 0)
		relay.subscribe(t, key)
		waitFor(t, "the owner has refused", func() bool { return relay.Cluster.Stats.Refused.Load() > 0 })

		owner.hub.SetLimits(message.MaxKeyBytes, 1<<20, 0)
		owner.push(t, key, "1", time.Hour)
		relay.wantPayloads(t, key, "1")
	})
}

func TestOwnerCountsSubscribersAgainAfterALinkReturns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes, dialer := startWithFaultyDialer(t)
		key := ownedKeys(nodes)[2]
		nodes[0].subscribe(t, key)
		wantCount := func(want int) {
			t.Helper()
			waitFor(t, "the owner has the new count", func() bool { return nodes[2].hub.Subscribers(key) == want })
		}
		wantCount(1)
		dialer.cut(nodes[2])
		wantCount(0)
		dialer.restore(nodes[2])
		wantCount(1)
	})
}
