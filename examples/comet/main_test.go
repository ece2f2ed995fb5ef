package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/rpc"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"gopush/internal/protocol/gopushcluster/legacyrpc"
)

const patience = time.Minute

// comet is a running server, with the connection of a backend.
type comet struct {
	t       *testing.T
	public  string
	backend *rpc.Client
	stop    func()
}

func start(t *testing.T, dir string) *comet {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	addrs, ended := make(chan [2]string, 1), make(chan error, 1)
	go func() {
		ended <- serve(ctx, dir, "127.0.0.1:0", "127.0.0.1:0", func(public, admin net.Addr) {
			addrs <- [2]string{public.String(), admin.String()}
		})
	}()

	c := &comet{t: t, stop: sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})}
	select {
	case err := <-ended:
		t.Fatalf("the server did not start: %v", err)
	case a := <-addrs:
		t.Cleanup(c.stop)
		c.public, c.backend = a[0], rpc.NewClient(dial(t, a[1]))
	}
	return c
}

func dial(t *testing.T, addr string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(patience))
	return conn
}

func (c *comet) call(method string, args any) {
	c.t.Helper()
	if err := c.backend.Call("CometRPC."+method, args, new(int)); err != nil {
		c.t.Fatalf("%s: %v", method, err)
	}
}

func (c *comet) push(text string) {
	c.t.Helper()
	c.call("PushPrivate", legacyrpc.CometPushPrivateArgs{Key: "k", Msg: fmt.Appendf(nil, "%q", text), Expire: 3600})
}

// subscriber is a client of the key "k" over TCP, which asks for all stored messages.
type subscriber struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func (c *comet) subscribe(token string) subscriber {
	c.t.Helper()
	conn := dial(c.t, c.public)
	fmt.Fprint(conn, "*6\r\n")
	for _, arg := range []string{"sub", "k", "30", token, "1", "0"} {
		fmt.Fprintf(conn, "$%d\r\n%s\r\n", len(arg), arg)
	}
	return subscriber{c.t, conn, bufio.NewReader(conn)}
}

// expect reads a line for each prefix.
func (s subscriber) expect(prefixes ...string) {
	s.t.Helper()
	for _, want := range prefixes {
		if line, err := s.in.ReadString('\n'); !strings.HasPrefix(line, want) {
			s.t.Fatalf("the subscriber read %q, %v; want a line that begins with %q", line, err, want)
		}
	}
}

func TestSubscriberGetsStoredAndNewMessagesAfterARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := start(t, dir)
	c.call("New", legacyrpc.CometNewArgs{Key: "k", Token: "secret"})
	c.push("stored")
	c.stop()

	c = start(t, dir)
	s := c.subscribe("secret")
	s.expect("+h", "$", `{"msg":"stored"`)
	c.push("new")
	s.expect("$", `{"msg":"new"`)
	fmt.Fprint(s.conn, "h")
	s.expect("+h")
	fmt.Fprint(s.conn, "ack 4 phone\r\n")
	s.expect("-k 4 anonymous")
}

func TestSubscriberOverWebSocket(t *testing.T) {
	t.Parallel()
	c := start(t, t.TempDir())
	c.call("New", legacyrpc.CometNewArgs{Key: "k", Token: "secret"})
	c.push("stored")

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	conn, _, err := websocket.Dial(ctx, "ws://"+c.public+"/sub?key=k&heartbeat=30&token=secret&ver=1&mid=0", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()
	for _, want := range []string{"+h", `{"msg":"stored"`} {
		if _, got, err := conn.Read(ctx); !strings.HasPrefix(string(got), want) {
			t.Fatalf("the subscriber read %q, %v; want a message that begins with %q", got, err, want)
		}
	}
}

func TestSubscriberNeedsAValidToken(t *testing.T) {
	t.Parallel()
	c := start(t, t.TempDir())
	c.call("New", legacyrpc.CometNewArgs{Key: "k", Token: "secret"})
	c.subscribe("").expect("-a")
	c.subscribe("wrong").expect("-a")

	s := c.subscribe("secret")
	s.expect("+h")
	c.call("Close", "k")
	if rest, err := io.ReadAll(s.in); err != nil {
		t.Errorf("after Close, the subscriber read %q, %v; want the end of the connection", rest, err)
	}
	c.subscribe("secret").expect("-a")
}
