package compat

import (
	"encoding/json"
	"net"
	"net/rpc"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestLegacyRPC(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--legacy-rpc", "on", "--auth", "token"}, func(t *testing.T, n *testkit.Node) {
		b := testkit.DialRPC(t, n.Admin[0])
		ret := 0
		b.ExpectCall("CometRPC.Ping", 0, &ret, "")
		b.ExpectCall("MessageRPC.Ping", 0, &ret, "")
		b.ExpectCall("CometRPC.New", &testkit.CometNewArgs{Key: "k", Token: "t", Expire: 600}, &ret, "")
		b.ExpectCall("CometRPC.New", &testkit.CometNewArgs{Key: "k", Token: "t", Expire: 600}, &ret, "token exist")
		subscriber := n.Subscribe("k", "t", "1")

		b.ExpectCall("CometRPC.PushPrivate", &testkit.CometPushPrivateArgs{Key: "k", Msg: json.RawMessage(`{"a":1}`), Expire: 60}, &ret, "")
		if got := subscriber.ReadMessage(); !strings.HasPrefix(got, `{"msg":{"a":1},"mid":`) {
			t.Errorf("the client got %s", got)
		}
		var failed testkit.CometPushPrivatesResp
		b.ExpectCall("CometRPC.PushPrivates", &testkit.CometPushPrivatesArgs{Keys: []string{"k", "k2", ""}, Msg: json.RawMessage(`"two"`), Expire: 60}, &failed, "")
		if got := subscriber.ReadMessage(); !strings.HasPrefix(got, `{"msg":"two","mid":`) || len(failed.FKeys) > 0 {
			t.Errorf("the client got %s, failed were %q", got, failed.FKeys)
		}
		b.ExpectCall("CometRPC.PushPrivate", &testkit.CometPushPrivateArgs{Key: "k", Msg: json.RawMessage(`no JSON`), Expire: 60}, &ret, "")
		if got := subscriber.ReadMessage(); !strings.HasPrefix(got, `{"msg":"no JSON","mid":`) {
			t.Errorf("of a text that is not JSON the client got %s", got)
		}
		b.ExpectCall("CometRPC.PushPrivate", &testkit.CometPushPrivateArgs{Key: "k", Msg: nil, Expire: 60}, &ret, "parameter error")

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
		again := testkit.Dial(t, n.Public[0])
		again.Send(testkit.EncodeCommand("sub", "k", "60", "t"))
		again.ExpectEnd("-a\r\n")
	})
}

// bytewiseWriter writes byte by byte.
type bytewiseWriter struct{ *testkit.RawConn }

func (o bytewiseWriter) Write(p []byte) (int, error) {
	for i := range p {
		if n, err := o.RawConn.Write(p[i : i+1]); err != nil {
			return i + n, err
		}
	}
	return len(p), nil
}

func TestLegacyRPCInPieces(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--legacy-rpc", "on"}, func(t *testing.T, n *testkit.Node) {
		c := rpc.NewClient(bytewiseWriter{testkit.Dial(t, n.Admin[0])})
		defer c.Close()
		ret := 0
		testkit.RPCClient{T: t, Client: c}.ExpectCall("CometRPC.PushPrivate", &testkit.CometPushPrivateArgs{Key: "k", Msg: json.RawMessage("1"), Expire: 60}, &ret, "")
	})
}

// rpcPreamble holds the first bytes that a net/rpc client sends.
const rpcPreamble = "\x2e\x7f\x03\x01\x01\x07Request\x01\xff\x80\x00\x01\x02\x01\rServiceMethod\x01\x0c\x00\x01\x03Seq\x01\x06\x00\x00\x00"

func TestLegacyRPCIsOffByDefault(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--first-packet-timeout", "1s"}, func(t *testing.T, n *testkit.Node) {
		p := testkit.Dial(t, n.Admin[0])
		// With net/rpc turned off, the node reads the preamble as an inline Redis command. Its NUL
		// bytes hide the line end, so the command stays incomplete and the connection times out.
		p.Send(rpcPreamble + "\r\n")
		p.ExpectEnd("")
	})
}

func TestLegacyRPCIsRejectedOnPublicListener(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--legacy-rpc", "on"}, func(t *testing.T, n *testkit.Node) {
		p := testkit.Dial(t, n.Public[0])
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
			n := testkit.StartNode(t, "--legacy-rpc", "on", "--admin", "0.0.0.0:0", "--api-keys", "a:0123456789abcdef0123456789abcdef", "--trusted-networks", tt.networks)
			beyond := n.Admin[len(n.Admin)-1] // The first admin listener is on loopback.
			_, port, err := net.SplitHostPort(beyond)
			if err != nil {
				t.Fatal(err)
			}
			b := testkit.DialRPC(t, "127.0.0.1:"+port)
			if err := b.Call("CometRPC.Ping", 0, new(int)); (err == nil) != tt.served {
				t.Errorf("a call from loopback: %v, want it to be served: %v", err, tt.served)
			}
			if !tt.served {
				testkit.Eventually(t, "the connection is counted as untrusted", func() bool {
					return n.MetricValue(`gopush_legacy_rpc_connections_closed_total{reason="untrusted"}`) == 1
				})
			}
		})
	}
}

func TestIdleLegacyRPCDoesNotDelayShutdown(t *testing.T) {
	t.Parallel()
	// If the node waited for the connection, Stop would give up before shutdown_timeout.
	n := testkit.StartNode(t, "--legacy-rpc", "on", "--shutdown-timeout", "1h")
	b := testkit.DialRPC(t, n.Admin[0])
	b.ExpectCall("CometRPC.Ping", 0, new(int), "")
	if err := n.Stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	if err := b.Call("CometRPC.Ping", 0, new(int)); err == nil {
		t.Error("a call after the stop was answered")
	}
}
