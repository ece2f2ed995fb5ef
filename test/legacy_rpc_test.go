package test

import (
	"encoding/json"
	"net"
	"net/rpc"
	"strings"
	"testing"
	"time"
)

// These are the net/rpc argument and reply types that the web processes of gopush-cluster use.
type (
	cometNewArgs struct {
		Expire     int64
		Token, Key string
	}
	cometPushPrivateArgs struct {
		Key    string
		Msg    json.RawMessage
		Expire uint
	}
	cometPushPrivatesArgs struct {
		Keys   []string
		Msg    json.RawMessage
		Expire uint
	}
	cometPushPrivatesResp struct{ FKeys []string }
	messageGetPrivateArgs struct {
		MsgId int64
		Key   string
	}
	messageGetResp struct{ Msgs []*rpcMessage }
	rpcMessage     struct {
		Msg     json.RawMessage
		MsgId   int64
		GroupId uint
	}
)

// rpcClient is a net/rpc client, like a gopush-cluster process.
type rpcClient struct {
	t *testing.T
	*rpc.Client
}

func dialRPC(t *testing.T, addr string) rpcClient {
	t.Helper()
	return rpcClient{t, newRPCClient(t, dial(t, addr))}
}

func newRPCClient(t *testing.T, p *rawConn) *rpc.Client {
	t.Helper()
	c := rpc.NewClient(p)
	t.Cleanup(func() { c.Close() })
	return c
}

// expectCall calls a method and checks that its error text is failure. An empty failure means
// success.
func (b rpcClient) expectCall(method string, args, reply any, failure string) {
	b.t.Helper()
	got := ""
	if err := b.Call(method, args, reply); err != nil {
		got = err.Error()
	}
	if got != failure {
		b.t.Fatalf("%s(%v): error %q, want %q", method, args, got, failure)
	}
}

// stored returns the payloads that GetPrivate returns after the given ID, and the ID of the last
// one.
func (b rpcClient) stored(key string, after int64) (msgs string, last int64) {
	b.t.Helper()
	var reply messageGetResp
	b.expectCall("MessageRPC.GetPrivate", &messageGetPrivateArgs{after, key}, &reply, "")
	for _, m := range reply.Msgs {
		msgs += string(m.Msg) + " "
		last = m.MsgId
	}
	return msgs, last
}

func TestLegacyRPC(t *testing.T) {
	forEachEngine(t, []string{"--legacy-rpc", "on", "--auth", "token"}, func(t *testing.T, n *node) {
		b := dialRPC(t, n.admin[0])
		ret := 0
		b.expectCall("CometRPC.Ping", 0, &ret, "")
		b.expectCall("MessageRPC.Ping", 0, &ret, "")
		b.expectCall("CometRPC.New", &cometNewArgs{Key: "k", Token: "t", Expire: 600}, &ret, "")
		b.expectCall("CometRPC.New", &cometNewArgs{Key: "k", Token: "t", Expire: 600}, &ret, "token exist")
		subscriber := n.subscribe("k", "t", "1")

		b.expectCall("CometRPC.PushPrivate", &cometPushPrivateArgs{Key: "k", Msg: json.RawMessage(`{"a":1}`), Expire: 60}, &ret, "")
		if got := subscriber.readMessage(); !strings.HasPrefix(got, `{"msg":{"a":1},"mid":`) {
			t.Errorf("the device got %s", got)
		}
		var failed cometPushPrivatesResp
		b.expectCall("CometRPC.PushPrivates", &cometPushPrivatesArgs{Keys: []string{"k", "k2", ""}, Msg: json.RawMessage(`"two"`), Expire: 60}, &failed, "")
		if got := subscriber.readMessage(); !strings.HasPrefix(got, `{"msg":"two","mid":`) || len(failed.FKeys) > 0 {
			t.Errorf("the device got %s, failed were %q", got, failed.FKeys)
		}
		b.expectCall("CometRPC.PushPrivate", &cometPushPrivateArgs{Key: "k", Msg: json.RawMessage(`no JSON`), Expire: 60}, &ret, "")
		if got := subscriber.readMessage(); !strings.HasPrefix(got, `{"msg":"no JSON","mid":`) {
			t.Errorf("of a text that is no JSON the device got %s", got)
		}
		b.expectCall("CometRPC.PushPrivate", &cometPushPrivateArgs{Key: "k", Msg: nil, Expire: 60}, &ret, "parameter error")

		msgs, last := b.stored("k", 0)
		if msgs != `{"a":1} "two" "no JSON" ` {
			t.Errorf("stored: %s", msgs)
		}
		if msgs, _ := b.stored("k", last); msgs != "" {
			t.Errorf("stored after the last: %s", msgs)
		}
		b.expectCall("MessageRPC.DelPrivate", "k", &ret, "")
		if msgs, _ := b.stored("k", 0); msgs != "" {
			t.Errorf("stored after DelPrivate: %s", msgs)
		}
		b.expectCall("CometRPC.Close", "k", &ret, "")
		subscriber.expectEnd("")
		again := dial(t, n.public[0])
		again.send(encodeCommand("sub", "k", "60", "t"))
		again.expectEnd("-a\r\n")
	})
}

// bytewiseWriter writes byte by byte.
type bytewiseWriter struct{ *rawConn }

func (o bytewiseWriter) Write(p []byte) (int, error) {
	for i := range p {
		if n, err := o.rawConn.Write(p[i : i+1]); err != nil {
			return i + n, err
		}
	}
	return len(p), nil
}

func TestLegacyRPCInPieces(t *testing.T) {
	forEachEngine(t, []string{"--legacy-rpc", "on"}, func(t *testing.T, n *node) {
		c := rpc.NewClient(bytewiseWriter{dial(t, n.admin[0])})
		defer c.Close()
		ret := 0
		rpcClient{t: t, Client: c}.expectCall("CometRPC.PushPrivate", &cometPushPrivateArgs{Key: "k", Msg: json.RawMessage("1"), Expire: 60}, &ret, "")
	})
}

// rpcPreamble holds the first bytes that a net/rpc client sends.
const rpcPreamble = "\x2e\x7f\x03\x01\x01\x07Request\x01\xff\x80\x00\x01\x02\x01\rServiceMethod\x01\x0c\x00\x01\x03Seq\x01\x06\x00\x00\x00"

func TestLegacyRPCIsOffByDefault(t *testing.T) {
	forEachEngine(t, []string{"--first-packet-timeout", "1s"}, func(t *testing.T, n *node) {
		p := dial(t, n.admin[0])
		// The node reads this as an inline Redis command. The NUL bytes hide its line end, so it
		// times out.
		p.send(rpcPreamble + "\r\n")
		p.expectEnd("")
	})
}

func TestLegacyRPCIsRejectedOnPublicListener(t *testing.T) {
	forEachEngine(t, []string{"--legacy-rpc", "on"}, func(t *testing.T, n *node) {
		p := dial(t, n.public[0])
		p.send(rpcPreamble + "\r\n")
		p.expectEnd("-p\r\n")
	})
}

func TestRemoteLegacyRPCNeedsTrustedNetwork(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		networks string
		served   bool
	}{{"10.0.0.0/8", false}, {"127.0.0.0/8", true}} {
		t.Run(tt.networks, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "--legacy-rpc", "on", "--admin", "0.0.0.0:0", "--api-keys", "a:0123456789abcdef0123456789abcdef", "--trusted-networks", tt.networks)
			beyond := n.admin[len(n.admin)-1] // the first one is on loopback
			_, port, err := net.SplitHostPort(beyond)
			if err != nil {
				t.Fatal(err)
			}
			b := dialRPC(t, "127.0.0.1:"+port)
			if err := b.Call("CometRPC.Ping", 0, new(int)); (err == nil) != tt.served {
				t.Errorf("a call from loopback: %v, want it to be served: %v", err, tt.served)
			}
			if !tt.served {
				eventually(t, "the connection is counted as untrusted", func() bool {
					return n.metricValue(`gopush_legacy_rpc_connections_closed_total{reason="untrusted"}`) == 1
				})
			}
		})
	}
}

func TestIdleLegacyRPCDoesNotDelayShutdown(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--legacy-rpc", "on")
	b := dialRPC(t, n.admin[0])
	b.expectCall("CometRPC.Ping", 0, new(int), "")
	began := time.Now()
	if err := n.stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("a node with an idle net/rpc connection took %v to stop", took)
	}
	if err := b.Call("CometRPC.Ping", 0, new(int)); err == nil {
		t.Error("a call after the stop was answered")
	}
}
