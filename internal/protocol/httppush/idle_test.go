package httppush_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/channel"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/protocol/httppush"
	"gopush/internal/store/memory"
	"gopush/internal/wire/http1"
)

// With Protocol.Idle set, an idle connection stays open beyond the gateway's idle timeout.
func TestIdleConnectionsAreKept(t *testing.T) {
	t.Parallel()
	g := start(t)
	kept := connect(t, g, &httppush.Protocol{Pushers: pushOnly, Requests: new(atomic.Int64), Idle: time.Hour})
	closed := connect(t, g, &httppush.Protocol{Pushers: pushOnly, Requests: new(atomic.Int64)})
	kept.push(t)
	closed.push(t)
	if rest, err := io.ReadAll(closed); len(rest) > 0 || err != nil {
		t.Fatalf("the other connection got %q, %v; want its end", rest, err)
	}
	kept.push(t)
}

// start runs a gateway that closes connections after a second without requests.
func start(t *testing.T) *gateway.Gateway {
	t.Helper()
	hub, err := channel.Open(t.Context(), channel.Config{Store: memory.New(memory.Config{}), Node: "n", StoreTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	g, err := gateway.New(gateway.Config{
		Keys: hub, Loops: 1, IdleTimeout: time.Second,
		Limits: gateway.Limits{MaxKeyBytes: 255, MaxHeadBytes: 8 << 10, MaxPendingBytes: 1 << 20, MaxPendingMessages: 1024, MaxConnections: 100, FirstPacketTimeout: time.Minute},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { hub.Run(ctx) })
	running.Go(func() { g.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return g
}

// pushOnly treats every request as a push to the key k.
func pushOnly(trust.Caller, string) httppush.Pusher {
	return func(*http1.Request) ([]message.Push, func([]byte, []message.Result, bool) []byte) {
		return []message.Push{{Key: "k", Payload: []byte("x")}}, func(dst []byte, _ []message.Result, _ bool) []byte {
			return append(dst, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"...)
		}
	}
}

type client struct {
	net.Conn
	*bufio.Reader
}

func (c client) Read(b []byte) (int, error) { return c.Reader.Read(b) }

// connect returns a connection to a listener that serves p.
func connect(t *testing.T, g *gateway.Gateway, p *httppush.Protocol) client {
	t.Helper()
	ln, err := g.Listen(t.Context(), gateway.Admin, "127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	ln.Serve(gateway.Service{Protocol: p, Match: p.Match, Requests: true})
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	return client{conn, bufio.NewReader(conn)}
}

func (c client) push(t *testing.T) {
	t.Helper()
	if _, err := io.WriteString(c, "POST /v1/push/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx"); err != nil {
		t.Fatal(err)
	}
	answer, err := http.ReadResponse(c.Reader, nil)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("a push is answered %v, %v", answer, err)
	}
}
