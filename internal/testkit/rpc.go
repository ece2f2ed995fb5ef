package testkit

import (
	"encoding/json"
	"net/rpc"
	"testing"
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

// DialRPC opens a net/rpc connection to the admin listener at addr.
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

// ExpectCall calls a method and checks that its error text equals the argument "failure". If that
// argument is empty, the call must succeed.
func (c RPCClient) ExpectCall(method string, args, reply any, failure string) {
	c.T.Helper()
	got := ""
	if err := c.Call(method, args, reply); err != nil {
		got = err.Error()
	}
	if got != failure {
		c.T.Fatalf("%s(%v): error %q, want %q", method, args, got, failure)
	}
}

// Stored returns the payloads that GetPrivate returns after the given ID, and the ID of the last
// one.
func (c RPCClient) Stored(key string, after int64) (msgs string, last int64) {
	c.T.Helper()
	var reply MessageGetResp
	c.ExpectCall("MessageRPC.GetPrivate", &MessageGetPrivateArgs{after, key}, &reply, "")
	for _, m := range reply.Msgs {
		msgs += string(m.Msg) + " "
		last = m.MsgId
	}
	return msgs, last
}
