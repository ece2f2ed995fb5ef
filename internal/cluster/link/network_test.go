package link_test

import (
	"context"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"gopush/internal/cluster/link"
)

// memoryNetwork connects nodes through net.Pipe. Tests that depend on timeouts use it inside
// synctest.Test. The clock then advances only while all goroutines are blocked, so the load of the
// machine cannot make a timeout expire. The zero value has no nodes.
type memoryNetwork struct {
	nodes sync.Map // maps each address to its *node
}

// start is like the function start, for a node on this network.
func (m *memoryNetwork) start(t testing.TB, name string, change func(*link.Config)) *node {
	t.Helper()
	n := startWithoutListener(t, name, func(cfg *link.Config) {
		cfg.Dial = m.dial
		if change != nil {
			change(cfg)
		}
	})
	n.addr = name + ":1"
	m.nodes.Store(n.addr, n)
	return n
}

func (m *memoryNetwork) dial(_ context.Context, addr string) (net.Conn, error) {
	// Advance the simulated clock. A node checks whether a peer's link came up later than the
	// peer's refused handshake, so two handshakes must not have the same time.
	time.Sleep(time.Millisecond)
	n, ok := m.nodes.Load(addr)
	if !ok {
		return nil, syscall.ECONNREFUSED
	}
	return n.(*node).pipe(), nil
}

// pipe returns an in-memory connection to n.
func (n *node) pipe() net.Conn {
	client, server := net.Pipe()
	n.links.Accept(server, nil)
	return client
}

// startMemoryPair is like startPair, for two nodes on a memoryNetwork.
func startMemoryPair(t testing.TB, change func(*link.Config)) (one, two *node, to *link.Link) {
	t.Helper()
	network := new(memoryNetwork)
	one, two = network.start(t, "n1", change), network.start(t, "n2", change)
	one.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{two.addr}}})
	one.handler.waitEvent(t, "up n2 n2")
	return one, two, one.links.To("n2")
}
