package test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// A balancer may send a client's commands to any node. They still reach the node that holds the
// client's stream.
func TestCentrifugeFallbackOverTwoNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{nodes: 2, flags: []string{"--rules", "chat:=subscribe:everybody publish:everybody"}})
	stream, other := c.members[0], c.members[1]
	expectNoSession(other, t, stream.name, "nobody")
	for form, transport := range map[string]string{"json": "sse", "protobuf": "http_stream"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			client := centrifugeSDKNamed("js-"+form).connect(t, centrifugeRequest{URL: stream.addrs[0], Emulation: other.addrs[0], Transports: []string{transport}})
			client.next("connected", "")
			s := &centrifugeServer{name: "gopush", addr: stream.addrs[0], push: func(key, data string) error { return other.tryPush(key, data, "?expire=3600") }}
			client.exercise(s, "two-nodes-"+form)
			subscribeToMany(client, form)
			if again := len(client.eventsOf("connecting", "")); again != 3 {
				t.Errorf("connected %d times, want 3: at first, and twice when it was told to", again)
			}
		})
	}
}

// expectNoSession posts commands for an unknown session, addressed to each of the named nodes. It
// expects status 404, which tells the client to reconnect.
func expectNoSession(m *member, t *testing.T, nodes ...string) {
	t.Helper()
	session := base64.RawURLEncoding.EncodeToString(make([]byte, 24))
	for _, node := range nodes {
		resp, err := httpClient().Post(m.publicURL("/emulation"), "application/json", strings.NewReader(fmt.Sprintf(`{"session":%q,"node":%q,"data":"{}"}`, session, node)))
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
func subscribeToMany(c *centrifugeClient, name string) {
	c.t.Helper()
	c.do(centrifugeRequest{Do: "disconnect"})
	c.next("disconnected", "")
	var keys []string
	for i := range 300 {
		keys = append(keys, fmt.Sprintf("many-%s-%d-%s", name, i, strings.Repeat("k", 220)))
		c.do(centrifugeRequest{Do: "subscribe", Channel: keys[i]})
	}
	c.do(centrifugeRequest{Do: "reconnect"})
	for _, key := range keys {
		c.awaitSubscribed(key, 1)
	}
}
