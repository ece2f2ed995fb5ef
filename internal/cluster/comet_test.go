package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster"
	"gopush/internal/message"
	"gopush/internal/store/memory"
)

// cometNode returns the registry entry of a comet process of gopush-cluster.
func cometNode(name string) cluster.Node {
	return cluster.Node{Name: name, Weight: 1, Admin: []string{"127.0.0.1:1"}, TCP: []string{"127.0.0.1:2"}, Legacy: true}
}

func (b *fakeRegistry) register(n cluster.Node) { b.change(func() { b.nodes = append(b.nodes, n) }) }

func (b *fakeRegistry) unregister(name string) {
	b.change(func() { b.nodes = slices.DeleteFunc(b.nodes, func(n cluster.Node) bool { return n.Name == name }) })
}

// The gopush nodes divide all keys among themselves, and never dial comet processes.
func TestCometProcessesOwnNoKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{MaxStoredPerKey: 100})}
		b.register(cometNode("comet1"))
		b.register(cometNode("comet2"))
		nodes := []*node{b.start(t, store, "n1", nil)}
		waitFor(t, "n1 knows all nodes", func() bool { return len(nodes[0].Nodes()) == 3 })
		pushToAll(t, nodes, 1)

		nodes = append(nodes, b.start(t, store, "n2", nil))
		waitFor(t, "both nodes know all nodes", func() bool {
			return len(nodes[0].Nodes()) == 4 && len(nodes[1].Nodes()) == 4 && nodes[0].hasLink("n2") && nodes[1].hasLink("n1")
		})
		pushToAll(t, nodes, 2)
		for _, l := range nodes[0].links.All() {
			if l.Name() != "n2" {
				t.Errorf("n1 links with %s, want n2 alone", l.Name())
			}
		}

		if err := nodes[1].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "n1 is alone", func() bool { return len(nodes[0].Nodes()) == 3 })
		pushToAll(t, nodes[:1], 3)
		if err := nodes[0].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "only the comet processes are left", func() bool { return len(nodes[0].Nodes()) == 2 })
		// These pushes simulate processes of gopush-cluster that have not yet noticed that n1 has left.
		pushToAll(t, nodes[:1], 4)
	})
}

// pushToAll pushes to many keys on each of nodes, and checks that all messages are stored.
func pushToAll(t *testing.T, nodes []*node, round int) {
	t.Helper()
	for i := range 100 {
		for _, n := range nodes {
			key := fmt.Sprint("key", i)
			if r := n.push(t, key, fmt.Sprint(round), time.Minute); r.Err != nil || !r.Stored {
				t.Fatalf("round %d: push to %s at %s: %+v, want it stored", round, key, n.name, r)
			}
		}
	}
}

// If the ring of all nodes assigns a key to a comet process, the key's subscribers are redirected
// to that process, because web processes of gopush-cluster send the key's pushes there.
func TestSubscribersAreRedirectedToCometProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{MaxStoredPerKey: 100})}
		n := b.start(t, store, "n1", nil)
		b.register(cometNode("comet1"))
		waitFor(t, "n1 knows both nodes", func() bool { return len(n.Nodes()) == 2 && !n.IsUpdatingView() })
		keysByNode := map[string]int{}
		for i := range 100 {
			key := fmt.Sprint("key", i)
			assigned, ok := n.Owner(key)
			keysByNode[assigned.Name]++
			if !ok || assigned.Name != n.Ring().Owner(key) {
				t.Fatalf("Owner(%q) = %q, %t; want %q", key, assigned.Name, ok, n.Ring().Owner(key))
			}
			g := n.Gateway
			wrong, refused := errors.AsType[*message.WrongNode](g.StartReceiving(t.Context(), key))
			if refused {
				n.subscribe(t, key) // The answer must not change if the key has a channel here.
			}
			switch {
			case refused != assigned.Legacy, g.Receiving(key) == assigned.Legacy:
				t.Errorf("%q belongs to %s: refused %t, receiving %t", key, assigned.Name, refused, g.Receiving(key))
			case refused && wrong.TCP != "127.0.0.1:2":
				t.Errorf("subscribers of %q are sent to %q, want 127.0.0.1:2", key, wrong.TCP)
			}
		}
		b.unregister("comet1")
		waitFor(t, "n1 is alone", func() bool { return len(n.Nodes()) == 1 })
		if n.Gateway.StartReceiving(t.Context(), "key1") != nil {
			t.Error("a node that is alone refuses a subscriber")
		}
		if keysByNode["n1"] == 0 || keysByNode["comet1"] == 0 {
			t.Errorf("keys by node: %v, want some at each", keysByNode)
		}
	})
}

// Subscribers are closed when their key moves to a comet process. Subscribers of other keys stay
// connected.
func TestSubscribersAreClosedWhenKeyMovesToCometProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, store := new(fakeRegistry), sharedStore{memory.New(memory.Config{MaxStoredPerKey: 100})}
		n := b.start(t, store, "n1", nil)
		waitFor(t, "n1 is in its ring", func() bool { return len(n.Nodes()) == 1 && !n.IsUpdatingView() })
		keys := make([]string, 100)
		for i := range keys {
			keys[i] = fmt.Sprint("key", i)
			n.subscribe(t, keys[i])
		}
		b.register(cometNode("comet1"))
		waitFor(t, "n1 knows both nodes", func() bool { return len(n.Nodes()) == 2 })
		for _, key := range keys {
			assigned, _ := n.Owner(key)
			if assigned.Legacy {
				waitFor(t, "the subscriber of "+key+" is closed", func() bool { return n.sink.closedCount(key) > 0 })
			}
		}
		for _, key := range keys {
			if assigned, _ := n.Owner(key); !assigned.Legacy && n.sink.closedCount(key) > 0 {
				t.Errorf("the subscriber of %s, which belongs here, was closed", key)
			}
		}
	})
}

// DisconnectMoved implements channel.MovedKeySink.
func (s *sink) DisconnectMoved(c *channel.Channel, ref uint32, closed chan<- int) {
	s.Kick(c, ref, nil, closed)
}

func (s *sink) closedCount(key string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed[key]
}

// A web process of gopush-cluster may see a node's registration before the node itself does. A push
// that arrives in that moment must wait until the node is in its own ring, instead of failing.
func TestPushWaitsUntilNodeIsInRing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := new(fakeRegistry)
		b.register(cometNode("comet1"))
		n := b.start(t, sharedStore{memory.New(memory.Config{MaxStoredPerKey: 100})}, "n1", func(cfg *cluster.Config) {
			cfg.Registry.(*registryView).setReporting(false)
		})
		pushed := make(chan message.Result)
		go func() { pushed <- n.push(t, "key", "x", time.Minute) }()
		select {
		case r := <-pushed:
			t.Fatalf("a push before the nodes are known: %+v at once, want it to wait", r)
		case <-time.After(50 * time.Millisecond):
		}
		n.registry.setReporting(true)
		reported := time.Now()
		if r := <-pushed; r.Err != nil || !r.Stored {
			t.Errorf("a push before the nodes are known: %+v, want it stored when they are", r)
		}
		if took := time.Since(reported); took > time.Second {
			t.Errorf("the push ends %v after the nodes are known, want at most 1 s", took)
		}
	})
}

// The clients reconnect immediately, and most of them to the same process.
func TestSubscribersMoveToCometProcessInBatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := new(fakeRegistry)
		n := b.start(t, sharedStore{memory.New(memory.Config{})}, "n1", nil)
		for i := range 700 {
			n.subscribe(t, fmt.Sprint("key", i))
		}
		comet := cometNode("comet1")
		comet.Weight = 9
		b.register(comet)
		waitFor(t, "n1 knows both nodes", func() bool { return len(n.Nodes()) == 2 })
		synctest.Wait()

		n.sink.mu.Lock()
		defer n.sink.mu.Unlock()
		if got := len(n.sink.closed); got != 500 {
			t.Errorf("%d subscribers are closed before the first pause, want 500", got)
		}
	})
}
