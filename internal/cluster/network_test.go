package cluster_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"syscall"
	"time"

	"gopush/internal/cluster/link"
)

// memoryNetwork connects nodes through net.Pipe, so that tests can run inside synctest.Test. The
// clock then advances only while all goroutines are blocked, and the load of the machine cannot make
// a timeout expire. The zero value has no addresses.
type memoryNetwork struct {
	mu    sync.Mutex
	hosts map[string]*link.Links // by address; the value is nil while nothing answers there
	count int                    // the number of addresses that were handed out
}

// listen returns a new address. Connections to it get no answer until serve is called.
func (m *memoryNetwork) listen() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.count++
	if m.hosts == nil {
		m.hosts = map[string]*link.Links{}
	}
	addr := fmt.Sprintf("host%d:1", m.count)
	m.hosts[addr] = nil
	return addr
}

// serve passes new connections to addr to the given links.
func (m *memoryNetwork) serve(addr string, links *link.Links) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hosts[addr] = links
}

// close makes the network refuse new connections to addr.
func (m *memoryNetwork) close(addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.hosts, addr)
}

func (m *memoryNetwork) dial(_ context.Context, addr string) (net.Conn, error) {
	// Advance the simulated clock. A node checks whether a peer's link came up later than the
	// peer's refused handshake, so two handshakes must not have the same time.
	time.Sleep(time.Millisecond)
	m.mu.Lock()
	links, isListening := m.hosts[addr]
	m.mu.Unlock()
	if !isListening {
		return nil, syscall.ECONNREFUSED
	}
	client, server := net.Pipe()
	if links != nil {
		links.Accept(server, nil)
	}
	return client, nil
}
