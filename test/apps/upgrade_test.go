package apps

import (
	"fmt"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestSendersAndTagsCrossAClusterWithTheReleasedVersion(t *testing.T) {
	t.Parallel()
	released := server.Released(t)
	cfg := testkit.ClusterConfig{
		Nodes: 2, Idle: true,
		Flags: []string{"--jwt.hmac-secret", testkit.JWTSecret, "--rules", "room:=subscribe:users publish:users"},
	}
	c := testkit.NewCluster(t, cfg)
	current, old := c.Members[0], c.Members[1]
	old.Binary = released
	c.StartAll()

	sdk, keys := testkit.CentrifugeSDKs()[0], roomOfEachNode(c)
	connect := func(m *testkit.Member) *testkit.CentrifugeClient {
		client := sdk.Connect(t, testkit.CentrifugeRequest{URL: m.Public[0], Token: testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)})
		client.Subscribe(keys...)
		return client
	}
	publish := func(client *testkit.CentrifugeClient, key, data string) {
		if e := client.Ask(testkit.CentrifugeRequest{Do: "publish", Channel: key, Data: data}); e.Code != 0 {
			t.Fatalf("publish to %s: error %d %s", key, e.Code, e.Reason)
		}
	}
	onCurrent, onOld := connect(current), connect(old)
	for _, key := range keys {
		expectSender := func(client *testkit.CentrifugeClient, want string) {
			got := client.Next("publication", key)
			for got.Data < want { // The client also gets its own message.
				got = client.Next("publication", key)
			}
			if got.Data != want || got.Info.User != "42" {
				t.Errorf("%s: got %s, want the message %s with its sender", key, got.Line, want)
			}
		}
		publish(onCurrent, key, "1")
		expectSender(onOld, "1")
		publish(onOld, key, "2")
		expectSender(onCurrent, "2")
		expectAPI(current.Node, "/publish", `{"channel":"`+key+`","data":3,"tags":{"a":"b"}}`, `200 {"result":…}`)
		onOld.ExpectMessages(key, "1", "2", "3")
		onCurrent.ExpectMessages(key, "1", "2", "3")
		expectAPI(old.Node, "/history", `{"channel":"`+key+`","limit":-1}`, `200 {"result":{"publications":[{"data":1,…"user":"42",…"tags":{"a":"b"}…}`)
	}
}

// roomOfEachNode returns one key with the prefix "room:" for each node of c, which owns that key.
func roomOfEachNode(c *testkit.Cluster) (keys []string) {
	ring, found := testkit.RingOf(c.Members), map[string]bool{}
	for i := 0; len(keys) < len(c.Members); i++ {
		if key := fmt.Sprint("room:", i); !found[ring.Owner(key)] {
			found[ring.Owner(key)], keys = true, append(keys, key)
		}
	}
	return keys
}
