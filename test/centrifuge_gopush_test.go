package test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// These tests cover behaviour that gopush has and the reference server does not.

// forEachCentrifugeSDK runs test with each kind of client, all on one node with these flags.
func forEachCentrifugeSDK(t *testing.T, flags []string, test func(t *testing.T, n *node, kind centrifugeSDK)) {
	t.Parallel()
	n := startNode(t, flags...)
	for _, kind := range centrifugeSDKs() {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			test(t, n.withT(t), kind)
		})
	}
}

// JSON clients receive a payload that is not JSON as a string. Protobuf clients receive its bytes.
func TestCentrifugeText(t *testing.T) {
	forEachCentrifugeSDK(t, nil, func(t *testing.T, n *node, kind centrifugeSDK) {
		key := "text/" + kind.name + " 🐎 \"ž\""
		c := kind.connect(t, centrifugeRequest{URL: n.public[0]})
		c.subscribe(key)
		long := strings.Repeat("ž", 500_000)
		n.push(url.PathEscape(key), "žluťoučký 馬", "?expire=60")
		n.push(url.PathEscape(key), long, "?expire=0")
		n.push(url.PathEscape(key), "{\n  \"spaces\" : [ 1,\r\n 2 ] }", "?expire=60")
		if strings.HasSuffix(kind.name, "json") {
			c.expectMessages(key, `"žluťoučký 馬"`, `"`+long+`"`, `{"spaces":[1,2]}`)
		} else {
			c.expectMessages(key, "žluťoučký 馬", long, "{\n  \"spaces\" : [ 1,\r\n 2 ] }")
		}
	})
}

// A client that resumes after messages were trimmed is notified, and receives the remaining
// messages.
func TestCentrifugeReportsTrimmedMessages(t *testing.T) {
	forEachCentrifugeSDK(t, []string{"--max-stored-per-key", "3"}, func(t *testing.T, n *node, kind centrifugeSDK) {
		key := "gone-" + kind.name
		c := kind.connect(t, centrifugeRequest{URL: n.public[0]})
		c.subscribe(key)
		n.push(key, "0", "?expire=60")
		c.expectMessages(key, "0")
		c.do(centrifugeRequest{Do: "disconnect"})
		c.next("disconnected", "")
		for _, data := range numberRange(1, 9) {
			n.push(key, data, "?expire=60")
		}
		c.do(centrifugeRequest{Do: "reconnect"})
		if got := c.next("subscribed", key); !got.WasRecovering || got.Recovered {
			t.Errorf("subscribed as %s, want not recovered", got.line)
		}
		n.push(key, "10", "?expire=0")
		c.expectMessages(key, "0", "7", "8", "9", "10")
	})
}

// A registered token grants access to its key. Revoking the token ends that subscription
// permanently, and the client's other subscriptions continue.
func TestCentrifugeRegisteredToken(t *testing.T) {
	forEachCentrifugeSDK(t, []string{"--auth", "token"}, func(t *testing.T, n *node, kind centrifugeSDK) {
		first, second := "first-"+kind.name, "second-"+kind.name
		token := n.registerToken(first, "")
		c := kind.connect(t, centrifugeRequest{URL: n.public[0]})
		for key, token := range map[string]string{first: token, second: n.registerToken(second, "")} {
			c.do(centrifugeRequest{Do: "subscribe", Channel: key, Token: token})
			c.awaitSubscribed(key, 1)
		}
		other := "other-" + kind.name
		c.do(centrifugeRequest{Do: "subscribe", Channel: other, Token: token})
		if got := c.next("unsubscribed", other); got.Code != centrifugeNotPermitted {
			t.Errorf("with the token of another key: %s, want the code %d", got.line, centrifugeNotPermitted)
		}
		n.push(first, "1", "?expire=60")
		c.expectMessages(first, "1")
		n.revokeTokens(first, `{"token":"`+token+`"}`, `{"closed":1,"revoked":1}`)
		c.next("unsubscribed", first)
		n.push(second, "1", "?expire=60")
		c.expectMessages(second, "1")
	})
}

// Apps have hundreds of subscriptions with a token each, and some SDKs send them all at once.
func TestCentrifugeManyTokens(t *testing.T) {
	forEachCentrifugeSDK(t, []string{"--jwt.hmac-secret", jwtSecret}, func(t *testing.T, n *node, kind centrifugeSDK) {
		c := kind.start(t)
		var keys []string
		c.do(centrifugeRequest{Do: "connect", URL: n.public[0], Token: signCentrifuge(t, jwtSecret, "", time.Hour)})
		for i := range 500 {
			key := fmt.Sprintf("$%s-%d", kind.name, i)
			c.do(centrifugeRequest{Do: "subscribe", Channel: key, Token: signCentrifuge(t, jwtSecret, key, time.Hour)})
			keys = append(keys, key)
		}
		for _, key := range keys {
			c.awaitSubscribed(key, 1)
		}
		for _, key := range []string{keys[0], keys[250], keys[499]} {
			n.push(key, "1", "?expire=60")
			c.expectMessages(key, "1")
		}
		if got := c.eventsOf("connected", ""); len(got) != 1 {
			t.Errorf("connected %d times, want once", len(got))
		}
	})
}

// A stopping node disconnects its clients, and they resume on another node without losing messages.
func TestCentrifugeResumesOnOtherNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{nodes: 2})
	first, second := c.members[0], c.members[1]
	r := newSwitchProxy(t, first.public[0])
	clients := connectAllCentrifuge(t, r, "stops")
	for _, data := range numberRange(1, 100) {
		second.push("stops", data, "?expire=60")
	}
	r.target.Store(&second.public[0])
	if err := first.stop(); err != nil {
		t.Errorf("the first node ended with %v", err)
	}
	for _, data := range numberRange(101, 200) {
		second.push("stops", data, "?expire=60")
	}
	for _, client := range clients {
		client.expectMessages("stops", numberRange(1, 200)...)
	}
}

// A message deep in the backlog has expired, so the subscription is first reported as recovered.
// When the catch-up reaches the gap, the client must reconnect and is then notified of the gap.
func TestCentrifugeReportsGapInsideBacklog(t *testing.T) {
	forEachCentrifugeSDK(t, nil, func(t *testing.T, n *node, kind centrifugeSDK) {
		key := "later-" + kind.name
		c := kind.connect(t, centrifugeRequest{URL: n.public[0]})
		c.subscribe(key)
		n.push(key, "0", "?expire=60")
		c.expectMessages(key, "0")
		c.do(centrifugeRequest{Do: "disconnect"})
		c.next("disconnected", "")
		want := []string{"0"}
		for i := range 12 {
			data := fmt.Sprintf(`"%d%s"`, i, strings.Repeat("m", 99_000))
			if i == 10 {
				n.push(key, data, "?expire=1")
				continue
			}
			n.push(key, data, "?expire=60")
			want = append(want, data)
		}
		eventually(t, "one message has expired", func() bool {
			return strings.Count(doHTTP(t, "GET", n.adminURL("/v1/keys/"+key+"/messages?limit=3&reverse=1"), "").body, `"10m`) == 0
		})
		c.do(centrifugeRequest{Do: "reconnect"})
		if got := c.next("subscribed", key); !got.Recovered {
			t.Errorf("subscribed as %s, want recovered: the first messages are there", got.line)
		}
		// This repeats if the connection ended before all messages ahead of the gap had arrived.
		for c.next("subscribed", key).Recovered {
		}
		c.expectMessages(key, want...)
	})
}

// A client that subscribes only to new messages receives no older ones. This also holds after its
// first connection is cut, on a node that has not used the key since it started.
func TestCentrifugeNewSubscriberGetsNoBacklog(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	for _, data := range numberRange(1, 10) {
		n.push("new", data, "?expire=60")
	}
	n = n.restart()
	r := newSwitchProxy(t, n.public[0])
	clients := connectAllCentrifuge(t, r, "new")
	r.cut()
	for _, c := range clients {
		c.awaitSubscribed("new", 2)
	}
	n.push("new", "11", "?expire=60")
	n.push("new", "12", "?expire=0")
	for _, c := range clients {
		c.expectMessages("new", "11", "12")
	}
}

// If its connection is cut at the wrong moment, centrifuge-go begins the next one with a command
// other than connect. Close codes below 3500 tell it to reconnect, and higher ones tell it to give
// up.
func TestCentrifugeCloseCodesForMisplacedConnect(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	for first, want := range map[string]websocket.StatusCode{
		`{"id":1,"subscribe":{"channel":"k"}}`:                   3011,
		`{"id":1,"connect":{}}` + "\n" + `{"id":2,"connect":{}}`: 3501,
	} {
		conn, _, err := websocket.Dial(t.Context(), "ws://"+n.public[0]+"/connection/websocket", nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := conn.Write(t.Context(), websocket.MessageText, []byte(first)); err != nil {
			t.Fatal(err)
		}
		for err == nil {
			_, _, err = conn.Read(t.Context())
		}
		if got := websocket.CloseStatus(err); got != want {
			t.Errorf("%s: closed with %d, want %d: %v", first, got, want, err)
		}
	}
}
