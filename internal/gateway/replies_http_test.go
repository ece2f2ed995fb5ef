package gateway

import (
	"io"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/base/fair"
)

const testPageBytes = 1 << 20

// pipeFrom is a connection without a buffer, whose client has the given address.
type pipeFrom struct {
	net.Conn
	addr netip.Addr
}

func (p pipeFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: p.addr.AsSlice()} }

// gatewayForPages returns a gateway without loops, which has memory for 16 pages.
func gatewayForPages() *Gateway {
	g := &Gateway{cfg: Config{StoreTimeout: time.Second, Log: slog.New(slog.DiscardHandler)}}
	g.limits.Store(&Limits{MaxMemory: 16 * testPageBytes})
	g.memory.limits, g.memory.loops, g.replies.limit = &g.limits, &g.loops, g.memory.ReplyLimit
	g.keyQueues.limit = g.memory.ReplyLimit
	return g
}

// requestPages starts HTTP handlers that each send a page, and returns their clients.
func requestPages(t *testing.T, g *Gateway, from string, count int) (clients []net.Conn) {
	addr, page := netip.MustParseAddr(from), make([]byte, testPageBytes)
	for range count {
		client, server := net.Pipe()
		t.Cleanup(func() { client.Close() })
		c := &httpConn{Conn: pipeFrom{server, addr}, g: g, socket: server}
		go func() {
			if _, release, err := g.ReserveRead(t.Context(), fair.AddressOf(addr), "k", len(page)); err == nil {
				release()
				c.Write(page)
			}
		}()
		synctest.Wait()
		clients = append(clients, client)
	}
	return clients
}

func readTestPage(t *testing.T, client net.Conn) {
	if n, err := io.CopyN(io.Discard, client, testPageBytes); err != nil {
		t.Errorf("a client got %d bytes and then %v, want its whole page", n, err)
	}
}

func TestStalledCallersHoldLimitedPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := gatewayForPages()
		clients := requestPages(t, g, "192.0.2.1", 20)
		if used := g.memory.Used(); used != 5*testPageBytes {
			t.Errorf("stalled clients use %d bytes, want 5 pages", used)
		}
		for _, client := range clients[:7] {
			client.Close()
		}
		time.Sleep(2 * maxMemoryWait)
		if used, closed := g.memory.Used(), g.Stats.Closed[Memory].Load(); used > 8*testPageBytes || closed == 0 {
			t.Errorf("%d bytes are used and %d clients are closed, want at most 8 pages", used, closed)
		}
		readTestPage(t, requestPages(t, g, "192.0.2.1", 1)[0])
	})
}

func TestCallersThatPauseGetTheirPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := gatewayForPages()
		for i, client := range requestPages(t, g, "192.0.2.1", 7) {
			time.AfterFunc(time.Duration(i+1)*maxMemoryWait/10, func() { readTestPage(t, client) })
		}
		time.Sleep(2 * maxMemoryWait)
		if used := g.memory.Used(); used != 0 {
			t.Errorf("%d bytes are still used", used)
		}
	})
}

func TestHistoriesOfOneAddressDoNotKeepOthersWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g, start := gatewayForPages(), time.Now()
		requestPages(t, g, "192.0.2.1", 20)
		readTestPage(t, requestPages(t, g, "198.51.100.7", 1)[0])
		if waited := time.Since(start); waited > 0 {
			t.Errorf("another address has waited for %v", waited)
		}
	})
}
