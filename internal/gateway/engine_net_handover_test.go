package gateway

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
)

// readCountingConn counts the calls of Read, which all report the end of the input.
type readCountingConn struct {
	net.Conn
	reads atomic.Int32
}

func (c *readCountingConn) Read([]byte) (int, error) {
	c.reads.Add(1)
	return 0, io.EOF
}

// A connection that comes from net/http can have buffered input that sends it back at once. A read
// by the engine would then take a part of that request away from net/http.
func TestNetEngineDoesNotReadConnectionThatLeavesAtOnce(t *testing.T) {
	t.Parallel()
	g, _, _ := newTestGateway(t, EngineNet)
	ln, err := g.Listen(t.Context(), Admin, "127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	server, client := net.Pipe()
	defer client.Close()
	nc := &readCountingConn{Conn: server}
	var detached net.Conn
	ln.adopt(nc, origin{}, func(l *loop, c *conn) { detached, _, _ = l.setup.detach(l, c) })
	g.Run(canceledContext()) // Run waits for the reader goroutine.
	if detached != nc || nc.reads.Load() != 0 {
		t.Errorf("detach returned %v, and the engine read %d times, want the connection and no read", detached, nc.reads.Load())
	}
}
