package clients

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// A Centrifuge client without WebSocket receives over an HTTP stream and sends its commands in
// separate requests. A balancer may send these requests to any node, and they must still reach the
// node that holds the stream.
func TestCentrifugeFallbackOverTwoNodes(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: []string{"--rules", "chat:=subscribe:everybody publish:everybody"}})
	stream, other := c.Members[0], c.Members[1]
	expectNoSession(other, t, stream.Name, "nobody")
	for encoding, transport := range map[string]string{"json": "sse", "protobuf": "http_stream"} {
		t.Run(encoding, func(t *testing.T) {
			t.Parallel()
			client := testkit.CentrifugeSDKNamed("js-"+encoding).Connect(t, testkit.CentrifugeRequest{URL: stream.Addrs[0], Emulation: other.Addrs[0], Transports: []string{transport}})
			client.Next("connected", "")
			s := &testkit.CentrifugeServer{Name: "gopush", Addr: stream.Addrs[0], Push: func(key, data string) error { return other.TryPush(key, data, "?expire=3600") }}
			client.Exercise(s, "two-nodes-"+encoding)
			subscribeToMany(client, encoding)
			if again := len(client.EventsOf("connecting", "")); again != 3 {
				t.Errorf("connected %d times, want 3: at first, and twice on request", again)
			}
		})
	}
}

// expectNoSession posts commands for an unknown session, addressed to each of the named nodes. It
// expects status 404, which tells the client to reconnect.
func expectNoSession(m *testkit.Member, t *testing.T, nodes ...string) {
	t.Helper()
	session := base64.RawURLEncoding.EncodeToString(make([]byte, 24))
	for _, node := range nodes {
		resp, err := testkit.HTTPClient().Post(m.PublicURL("/emulation"), "application/json", strings.NewReader(fmt.Sprintf(`{"session":%q,"node":%q,"data":"{}"}`, session, node)))
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != http.StatusNotFound || !strings.Contains(string(body), `"session"`) {
			t.Errorf("commands for an unknown client of node %s: %s %s, want 404 session", node, resp.Status, body)
		}
	}
}

// subscribeToMany makes the client subscribe to so many keys that the request does not fit into one
// command of a cluster link. centrifuge-js sends all subscriptions together when it reconnects.
func subscribeToMany(c *testkit.CentrifugeClient, name string) {
	c.T.Helper()
	c.Do(testkit.CentrifugeRequest{Do: "disconnect"})
	c.Next("disconnected", "")
	var keys []string
	for i := range 300 {
		keys = append(keys, fmt.Sprintf("many-%s-%d-%s", name, i, strings.Repeat("k", 220)))
		c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: keys[i]})
	}
	c.Do(testkit.CentrifugeRequest{Do: "reconnect"})
	for _, key := range keys {
		c.AwaitSubscribed(key, 1)
	}
}
