package node

import (
	"context"
	"net"
	"time"

	"gopush/internal/store"
)

// Machine is a node's network, store and clock. The simulation in test/simulation replaces them. A
// nil field selects the real one.
type Machine struct {
	// Listen binds an address. It needs the setting engine = "net". Like a *net.TCPListener, the
	// result must have the method SetDeadline.
	Listen func(ctx context.Context, network, addr string) (net.Listener, error)
	// Dial connects to another node.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Store is used instead of the store that the settings name.
	Store store.Backend
	// Now is the clock for message IDs and expiry times.
	Now func() time.Time
}
