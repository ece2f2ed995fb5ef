package compat

import (
	"encoding/json"
	"fmt"
	"testing"

	"gopush/internal/testkit"
)

// cometEntry is what a comet process of gopush-cluster writes into ZooKeeper.
type cometEntry struct {
	RPC    []string `json:"rpc"`
	TCP    []string `json:"tcp"`
	WS     []string `json:"ws"`
	Weight int      `json:"weight"`
}

// A web process of gopush-cluster works with a gopush cluster. Clients receive its pushes whether
// they connect to the node that the web process recommends or to any other node. The web process
// can also read the stored messages. All of this still holds after a node has left.
func TestOriginalWebProcessWorksWithCluster(t *testing.T) {
	t.Parallel()
	zooKeeper := testkit.StartZooKeeper(t)
	c := testkit.NewCluster(t, testkit.ClusterConfig{Flags: []string{"--legacy-rpc", "on"}, Registry: func(*testkit.Cluster) string { return zooKeeper.Setting() }})
	web := newOriginals(t, zooKeeper.Addr, "/test").startWeb()
	web.awaitNodes(3, "n1", "n2", "n3")

	var keys []string
	var right, anywhere []*testkit.RawConn
	for i := range 20 {
		key := fmt.Sprintf("key %d", i)
		keys = append(keys, key)
		server, _ := web.server(key)
		right = append(right, subscribeAt(t, server, key))
		anywhere = append(anywhere, subscribeAt(t, c.Members[i%2].Public[0], key))
	}
	if ret, failed := web.pushMany(append(keys, ""), `"one"`, 600); ret != retOK || failed != nil {
		t.Errorf("push to all keys and an empty one: ret %d, failed %q", ret, failed)
	}
	for _, key := range keys {
		if ret := web.push(key, `"two"`, 600); ret != retOK {
			t.Errorf("push to %q: ret %d", key, ret)
		}
	}
	for i, key := range keys {
		for _, subscriber := range []*testkit.RawConn{right[i], anywhere[i]} {
			expectPayloads(t, subscriber, `"one"`, `"two"`)
		}
		web.expectStored(key, `"one" "two" `)
	}

	// A stopping node removes its ZooKeeper entry. Until then, gopush-cluster processes count it as
	// a member.
	if err := c.Members[2].Stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	web.awaitNodes(2, "n1", "n2")
	if ret, failed := web.pushMany(keys, `"three"`, 600); ret != retOK || failed != nil {
		t.Errorf("push after a node has left: ret %d, failed %q", ret, failed)
	}
	for i, key := range keys {
		expectPayloads(t, anywhere[i], `"three"`)
		web.expectStored(key, `"one" "two" "three" `)
	}
}

func (w *originalWeb) expectStored(key, want string) {
	w.o.t.Helper()
	got := ""
	msgs, ret := w.stored(key, 0)
	for _, m := range msgs {
		got += string(m.Msg) + " "
	}
	if ret != retOK || got != want {
		w.o.t.Errorf("stored for %q: %s, ret %d; want %s", key, got, ret, want)
	}
}

func subscribeAt(t *testing.T, addr, key string) *testkit.RawConn {
	t.Helper()
	p := testkit.Dial(t, addr)
	p.Send(testkit.EncodeCommand("sub", key, "60", "", "1"))
	p.Expect("+h\r\n")
	return p
}

func expectPayloads(t *testing.T, p *testkit.RawConn, want ...string) {
	t.Helper()
	for _, msg := range want {
		var got rpcMessageJSON
		if text := p.ReadMessage(); json.Unmarshal([]byte(text), &got) != nil || string(got.Msg) != msg {
			t.Errorf("a client got %s, want %s", text, msg)
		}
	}
}

// rpcMessageJSON is a message as clients receive it.
type rpcMessageJSON struct {
	Msg json.RawMessage `json:"msg"`
}
