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
	CometNewArgs struct {
		Expire     int64
		Token, Key string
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
	CometPushPrivatesResp struct{ FKeys []string }
	MessageGetPrivateArgs struct {
		MsgId int64
		Key   string
	}
	MessageGetResp struct{ Msgs []*RPCMessage }
	RPCMessage     struct {
		Msg     json.RawMessage
		MsgId   int64
		GroupId uint
	}
)

// RPCClient is a net/rpc client, like a gopush-cluster process.
type RPCClient struct {
	T *testing.T
	*rpc.Client
}

func DialRPC(t *testing.T, addr string) RPCClient {
	t.Helper()
	return RPCClient{t, newRPCClient(t, Dial(t, addr))}
}

func newRPCClient(t *testing.T, p *RawConn) *rpc.Client {
	t.Helper()
	c := rpc.NewClient(p)
	t.Cleanup(func() { c.Close() })
	return c
}

// ExpectCall calls a method and checks that its error text is failure. An empty failure means
// success.
func (b RPCClient) ExpectCall(method string, args, reply any, failure string) {
	b.T.Helper()
	got := ""
	if err := b.Call(method, args, reply); err != nil {
		got = err.Error()
	}
	if got != failure {
		b.T.Fatalf("%s(%v): error %q, want %q", method, args, got, failure)
	}
}

// Stored returns the payloads that GetPrivate returns after the given ID, and the ID of the last
// one.
func (b RPCClient) Stored(key string, after int64) (msgs string, last int64) {
	b.T.Helper()
	var reply MessageGetResp
	b.ExpectCall("MessageRPC.GetPrivate", &MessageGetPrivateArgs{after, key}, &reply, "")
	for _, m := range reply.Msgs {
		msgs += string(m.Msg) + " "
		last = m.MsgId
	}
	return msgs, last
}

func TestLegacyRPC(t *testing.T) {
	ForEachEngine(t, []string{"--legacy-rpc", "on", "--auth", "token"}, func(t *testing.T, n *Node) {
		b := DialRPC(t, n.Admin[0])
		ret := 0
		b.ExpectCall("CometRPC.Ping", 0, &ret, "")
		b.ExpectCall("MessageRPC.Ping", 0, &ret, "")
		b.ExpectCall("CometRPC.New", &CometNewArgs{Key: "k", Token: "t", Expire: 600}, &ret, "")
		b.ExpectCall("CometRPC.New", &CometNewArgs{Key: "k", Token: "t", Expire: 600}, &ret, "token exist")
		subscriber := n.Subscribe("k", "t", "1")

		b.ExpectCall("CometRPC.PushPrivate", &CometPushPrivateArgs{Key: "k", Msg: json.RawMessage(`{"a":1}`), Expire: 60}, &ret, "")
		if got := subscriber.ReadMessage(); !strings.HasPrefix(got, `{"msg":{"a":1},"mid":`) {
			t.Errorf("the device got %s", got)
		}
		var failed CometPushPrivatesResp
		b.ExpectCall("CometRPC.PushPrivates", &CometPushPrivatesArgs{Keys: []string{"k", "k2", ""}, Msg: json.RawMessage(`"two"`), Expire: 60}, &failed, "")
		if got := subscriber.ReadMessage(); !strings.HasPrefix(got, `{"msg":"two","mid":`) || len(failed.FKeys) > 0 {
			t.Errorf("the device got %s, failed were %q", got, failed.FKeys)
		}
		b.ExpectCall("CometRPC.PushPrivate", &CometPushPrivateArgs{Key: "k", Msg: json.RawMessage(`no JSON`), Expire: 60}, &ret, "")
		if got := subscriber.ReadMessage(); !strings.HasPrefix(got, `{"msg":"no JSON","mid":`) {
			t.Errorf("of a text that is no JSON the device got %s", got)
		}
		b.ExpectCall("CometRPC.PushPrivate", &CometPushPrivateArgs{Key: "k", Msg: nil, Expire: 60}, &ret, "parameter error")

		msgs, last := b.Stored("k", 0)
		if msgs != `{"a":1} "two" "no JSON" ` {
			t.Errorf("stored: %s", msgs)
		}
		if msgs, _ := b.Stored("k", last); msgs != "" {
			t.Errorf("stored after the last: %s", msgs)
		}
		b.ExpectCall("MessageRPC.DelPrivate", "k", &ret, "")
		if msgs, _ := b.Stored("k", 0); msgs != "" {
			t.Errorf("stored after DelPrivate: %s", msgs)
		}
		b.ExpectCall("CometRPC.Close", "k", &ret, "")
		subscriber.ExpectEnd("")
		again := Dial(t, n.Public[0])
		again.Send(EncodeCommand("sub", "k", "60", "t"))
		again.ExpectEnd("-a\r\n")
	})
}

// bytewiseWriter writes byte by byte.
type bytewiseWriter struct{ *RawConn }

func (o bytewiseWriter) Write(p []byte) (int, error) {
	for i := range p {
		if n, err := o.RawConn.Write(p[i : i+1]); err != nil {
			return i + n, err
		}
	}
	return len(p), nil
}

func TestLegacyRPCInPieces(t *testing.T) {
	ForEachEngine(t, []string{"--legacy-rpc", "on"}, func(t *testing.T, n *Node) {
		c := rpc.NewClient(bytewiseWriter{Dial(t, n.Admin[0])})
		defer c.Close()
		ret := 0
		RPCClient{T: t, Client: c}.ExpectCall("CometRPC.PushPrivate", &CometPushPrivateArgs{Key: "k", Msg: json.RawMessage("1"), Expire: 60}, &ret, "")
	})
}

// rpcPreamble holds the first bytes that a net/rpc client sends.
const rpcPreamble = "\x2e\x7f\x03\x01\x01\x07Request\x01\xff\x80\x00\x01\x02\x01\rServiceMethod\x01\x0c\x00\x01\x03Seq\x01\x06\x00\x00\x00"

func TestLegacyRPCIsOffByDefault(t *testing.T) {
	ForEachEngine(t, []string{"--first-packet-timeout", "1s"}, func(t *testing.T, n *Node) {
		p := Dial(t, n.Admin[0])
		// The node reads this as an inline Redis command. The NUL bytes hide its line end, so it
		// times out.
		p.Send(rpcPreamble + "\r\n")
		p.ExpectEnd("")
	})
}

func TestLegacyRPCIsRejectedOnPublicListener(t *testing.T) {
	ForEachEngine(t, []string{"--legacy-rpc", "on"}, func(t *testing.T, n *Node) {
		p := Dial(t, n.Public[0])
		p.Send(rpcPreamble + "\r\n")
		p.ExpectEnd("-p\r\n")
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
			n := StartNode(t, "--legacy-rpc", "on", "--admin", "0.0.0.0:0", "--api-keys", "a:0123456789abcdef0123456789abcdef", "--trusted-networks", tt.networks)
			beyond := n.Admin[len(n.Admin)-1] // the first one is on loopback
			_, port, err := net.SplitHostPort(beyond)
			if err != nil {
				t.Fatal(err)
			}
			b := DialRPC(t, "127.0.0.1:"+port)
			if err := b.Call("CometRPC.Ping", 0, new(int)); (err == nil) != tt.served {
				t.Errorf("a call from loopback: %v, want it to be served: %v", err, tt.served)
			}
			if !tt.served {
				Eventually(t, "the connection is counted as untrusted", func() bool {
					return n.MetricValue(`gopush_legacy_rpc_connections_closed_total{reason="untrusted"}`) == 1
				})
			}
		})
	}
}

func TestIdleLegacyRPCDoesNotDelayShutdown(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--legacy-rpc", "on")
	b := DialRPC(t, n.Admin[0])
	b.ExpectCall("CometRPC.Ping", 0, new(int), "")
	began := time.Now()
	if err := n.Stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	if took := time.Since(began); took > 5*time.Second {
		t.Errorf("a node with an idle net/rpc connection took %v to stop", took)
	}
	if err := b.Call("CometRPC.Ping", 0, new(int)); err == nil {
		t.Error("a call after the stop was answered")
	}
}
