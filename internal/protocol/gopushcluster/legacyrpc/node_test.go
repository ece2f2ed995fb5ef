package legacyrpc_test

import (
	"context"
	"encoding/json"
	"net"
	"net/netip"
	"net/rpc"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/access/auth"
	"gopush/internal/base/trust"
	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/protocol/gopushcluster/legacyrpc"
	"gopush/internal/store/memory"
)

// The structs of gopush-cluster, as its web processes declare them.
type (
	CometNewArgs struct {
		Expire int64
		Token  string
		Key    string
	}
	CometPushPrivateArgs struct {
		Key    string
		Msg    json.RawMessage
		Expire uint
	}
	CometPushPrivatesArgs struct {
		Keys   []string
		Msg    json.RawMessage
		Expire uint
	}
	CometPushPrivatesResp  struct{ FKeys []string }
	CometMigrateArgs       struct{ Nodes map[string]int }
	MessageSavePrivateArgs struct {
		Key    string
		Msg    json.RawMessage
		MsgId  int64
		Expire uint
	}
	MessageSavePrivatesArgs struct {
		Keys   []string
		Msg    json.RawMessage
		MsgId  int64
		Expire uint
	}
	MessageSavePrivatesResp struct{ FKeys []string }
	MessageGetPrivateArgs   struct {
		MsgId int64
		Key   string
	}
	MessageGetResp struct{ Msgs []*Message }
	Message        struct {
		Msg     json.RawMessage
		MsgId   int64
		GroupId uint
	}
)

// node is a Server with a listener and in-memory keys and tokens.
type node struct {
	*channel.Hub
	tokens   *auth.Tokens
	server   *legacyrpc.Server
	listener net.Listener
	metrics  *prometheus.Registry

	mu      sync.Mutex
	pushed  []message.Push
	kicked  []string
	release chan struct{} // if not nil, pushes wait until it is closed
}

// Publish records the pushes and passes them to the hub.
func (n *node) Publish(ctx context.Context, pushes []message.Push) []message.Result {
	n.mu.Lock()
	n.pushed = append(n.pushed, pushes...)
	release := n.release
	n.mu.Unlock()
	if release != nil {
		<-release
	}
	return n.Hub.Publish(ctx, pushes)
}

// Kick records the key.
func (n *node) Kick(_ context.Context, key string, _ ...uint64) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.kicked = append(n.kicked, key)
	return 1, nil
}

const maxMessageBytes = 1 << 16

// testTimeout is how long a test waits for an expected event.
const testTimeout = time.Minute

// start runs a node that listens on loopback. The given function, if not nil, modifies the node's
// configuration first.
func start(t *testing.T, change func(*legacyrpc.Config, *node)) *node {
	t.Helper()
	n := newNode(t, change)
	n.listen(t)
	return n
}

func newNode(t *testing.T, change func(*legacyrpc.Config, *node)) *node {
	t.Helper()
	store := memory.New(memory.Config{MaxStoredPerKey: 10000})
	hub, err := channel.Open(t.Context(), channel.Config{Store: store, Instant: true, StoreTimeout: testTimeout, Node: "n1", MaxMessageBytes: maxMessageBytes})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{Hub: hub, tokens: auth.NewTokens(store, time.Now), metrics: prometheus.NewRegistry()}
	run(t, hub.Run)
	cfg := legacyrpc.Config{
		Keys: n, Tokens: n.tokens, Metrics: legacyrpc.NewMetrics(n.metrics),
		Settings: func() legacyrpc.Settings {
			return legacyrpc.Settings{MaxKeyBytes: 255, MaxMessageBytes: maxMessageBytes, TrustedNetworks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
		},
	}
	if change != nil {
		change(&cfg, n)
	}
	n.server = legacyrpc.New(cfg)
	return n
}

// run runs f until the test has ended.
func run(t *testing.T, f func(context.Context)) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() { f(ctx) })
	t.Cleanup(func() { cancel(); ended.Wait() })
}

func (n *node) listen(t *testing.T) {
	t.Helper()
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n.listener = ln
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { n.server.Serve(conn, localCaller()) })
		}
	})
	t.Cleanup(func() {
		ln.Close()
		n.server.Close()
		serving.Wait()
	})
}

func (n *node) dialRaw(t *testing.T) net.Conn {
	t.Helper()
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", n.listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(testTimeout))
	return conn
}

func (n *node) dial(t *testing.T) *rpc.Client {
	t.Helper()
	c := rpc.NewClient(n.dialRaw(t))
	t.Cleanup(func() { c.Close() })
	return c
}

// call calls an RPC method and checks the outcome. The last argument is the expected error text, or
// "" if the call must succeed.
func call(t *testing.T, c *rpc.Client, method string, args, reply any, failure string) {
	t.Helper()
	got := ""
	if err := c.Call(method, args, reply); err != nil {
		got = err.Error()
	}
	if got != failure {
		t.Fatalf("%s(%v): error %q, want %q", method, args, got, failure)
	}
}

// getStored returns the payloads and IDs from MessageRPC.GetPrivate.
func getStored(t *testing.T, c *rpc.Client, key string, after int64) (msgs []string, ids []int64) {
	t.Helper()
	reply := MessageGetResp{}
	call(t, c, "MessageRPC.GetPrivate", &MessageGetPrivateArgs{MsgId: after, Key: key}, &reply, "")
	for _, m := range reply.Msgs {
		if m.GroupId != 0 {
			t.Fatalf("GroupId = %d, want 0", m.GroupId)
		}
		msgs, ids = append(msgs, string(m.Msg)), append(ids, m.MsgId)
	}
	return msgs, ids
}

// wantClosed waits until a connection has been closed for the given reason.
func (n *node) wantClosed(t *testing.T, reason legacyrpc.Reason) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); ; {
		ends, text := n.closeCounts(t)
		if ends[string(reason)] > 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("connections ended for %v, want %q", text, reason)
		}
		time.Sleep(time.Millisecond)
	}
}

func (n *node) closeCounts(t *testing.T) (ends map[string]float64, text string) {
	t.Helper()
	families, err := n.metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	ends = map[string]float64{}
	for _, f := range families {
		if f.GetName() != "gopush_legacy_rpc_connections_closed_total" {
			continue
		}
		for _, m := range f.GetMetric() {
			ends[m.GetLabel()[0].GetValue()] = m.GetCounter().GetValue()
			text += m.String()
		}
	}
	return ends, text
}

// localCaller returns a caller on the same machine.
func localCaller() trust.Caller {
	loopback := netip.MustParseAddr("127.0.0.1")
	return new(trust.Rule).Classify(trust.Connection{Listener: loopback, Peer: loopback})
}
