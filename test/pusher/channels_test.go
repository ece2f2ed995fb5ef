package pusher

import (
	"fmt"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestPublicChannel(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	c := connect(t, n, "")
	c.subscribe("news")
	c.write(`{"event":"pusher:subscribe","data":"{\"channel\":\"news\"}"}`)
	c.expect(succeeded, "news", "{}")
	push(n, "news", `{"a":"ü"}`, "2")
	c.expectEvents("news", `{"a":"ü"}`, "2")
	n.Push(appPrefix+"news", "not\nJSON\xff", "")
	c.expect("message", "news", "not\nJSON\ufffd")

	fields := &goredis.XAddArgs{Stream: appPrefix + "news", Values: []string{"a", "1"}}
	if err := n.RedisClient(t).XAdd(t.Context(), fields).Err(); err != nil {
		t.Fatal(err)
	}
	c.expect("message", "news", `{"a":"1"}`)

	c.subscribe("other")
	c.send("pusher:unsubscribe", map[string]string{"channel": "news"})
	c.sync()
	push(n, "news", "3")
	push(n, "other", "4")
	c.expectEvents("other", "4")
	n.ExpectInfo(appPrefix+"other", 0, 1)

	c.request("a b", "")
	c.expectRefusal("a b", "use only letters")
}

func TestSignatureOpensOneChannelForOneSocket(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	c, other := connect(t, n, ""), connect(t, n, "")
	for _, channel := range []string{"private-a", "private-encrypted-a", "private-cache-a", "presence-a"} {
		for auth, cause := range map[string]string{
			"": "KEY:SIGNATURE",
			"other:" + signText(appSecret, c.socketID+":"+channel):         "not a key of this app",
			appKey + ":" + signText(appSecret, other.socketID+":"+channel): "invalid signature",
			appKey + ":" + signText(appSecret, c.socketID+":private-b"):    "invalid signature",
		} {
			c.send("pusher:subscribe", map[string]string{"channel": channel, "auth": auth})
			c.expectRefusal(channel, cause)
		}
	}
	c.send("pusher:subscribe", map[string]any{"channel": "private-b", "auth": appKey + ":" + signText(appSecret, c.socketID+":private-b"), "channel_data": nil})
	c.expect(succeeded, "private-b", "{}")
	c.subscribe("private-encrypted-a")
	push(n, "private-a", "1")
	push(n, "private-encrypted-a", "2")
	c.expectEvents("private-encrypted-a", "2")
}

func TestCacheChannelSendsLastEvent(t *testing.T) {
	t.Parallel()
	n := startApp(t, `resume = "1h"`, "client_events = true")
	first := connect(t, n, "/s/first")
	first.subscribe("private-cache-a")
	first.expect("pusher:cache_miss", "private-cache-a", "{}")
	push(n, "private-cache-a", "1", "2")
	first.expectEvents("private-cache-a", "1", "2")
	first.write(`{"event":"client-a","channel":"private-cache-a","data":1}`)
	first.sync()

	for _, prefix := range []string{"", "/s/first"} {
		c := connect(t, n, prefix)
		c.subscribe("private-cache-a")
		c.expectEvents("private-cache-a", "2")
		c.sync()
	}
}

func TestMembersAreUsersOfWholeCluster(t *testing.T) {
	t.Parallel()
	checkMembersOfCluster(t, testkit.BinaryPath())
}

func TestMembersBesideAReleasedNode(t *testing.T) {
	t.Parallel()
	checkMembersOfCluster(t, server.Released(t))
}

// checkMembersOfCluster checks members and counts on two nodes. The second runs the given binary.
func checkMembersOfCluster(t *testing.T, binary string) {
	flags := configFlags(t, appConfig("client_events = true", "subscription_count = true"))
	cluster := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Idle: true, Flags: flags})
	cluster.Members[1].Binary = binary
	cluster.StartAll()
	n1, n2 := cluster.Members[0].Node, cluster.Members[1].Node
	const room = "presence-room"
	ada, bob, bobsTab := connect(t, n1, ""), connect(t, n2, ""), connect(t, n1, "")
	testkit.ExpectOutput(t, "the members", ada.join(room, `{"user_id":"a:1","user_info":{"name": "Ada"}}`), `{"a:1":{"name":"Ada"}}`)
	testkit.ExpectOutput(t, "the members", bob.join(room, `{"user_id":7}`), `{"7":null,"a:1":{"name":"Ada"}}`)
	ada.expect("pusher_internal:member_added", room, `{"user_id":"7","user_info":null}`)
	bobsTab.signIn(`{"id":"7"}`)
	for range 2 {
		testkit.ExpectOutput(t, "the members", bobsTab.join(room, ""), `{"7":null,"a:1":{"name":"Ada"}}`)
	}

	bob.write(`{"event":"client-typing","channel":"presence-room","data":{"a":1}}`)
	for _, c := range []*client{ada, bobsTab} {
		testkit.ExpectOutput(t, "the sender", c.expect("client-typing", room, `{"a":1}`).UserID, "7")
	}
	push(n1, room, "1")
	for _, c := range []*client{ada, bob, bobsTab} {
		c.expectEvents(room, "1")
	}
	bobsTab.drop()
	bob.send("pusher:unsubscribe", map[string]string{"channel": room})
	ada.expect("pusher_internal:member_removed", room, `{"user_id":"7"}`)

	const count = "pusher_internal:subscription_count"
	ada.subscribe("news")
	ada.expect(count, "news", `{"subscription_count":1}`)
	bob.subscribe("news")
	ada.expect(count, "news", `{"subscription_count":2}`)
	bob.drop()
	ada.expect(count, "news", `{"subscription_count":1}`)
}

func TestPresenceNeedsValidMember(t *testing.T) {
	t.Parallel()
	c := connect(t, startApp(t), "")
	for data, cause := range map[string]string{
		"": "needs channel_data", "7": "JSON object", "{}": "string or a number", `{"user_id":true}`: "string or a number", `{"user_id":""}`: "1 to 128",
		`{"user_id":1,"user_info":"` + strings.Repeat("x", 5000) + `"}`: "the limit is 4096",
	} {
		c.request("presence-a", data)
		c.expectRefusal("presence-a", cause)
	}
}

func TestClientEvents(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, append(configFlags(t, appConfig("client_events = true")), "--max-message-bytes", "1KiB", "--client-publish-rate", "1")...)
	sender, other := connect(t, n, ""), connect(t, n, "")
	whisper := func(channel, data string) {
		sender.write(fmt.Sprintf(`{"event":"client-a","channel":%q,"data":%s}`, channel, data))
	}
	other.subscribe("private-a")
	whisper("private-a", "1")
	sender.expectError("4301", "does not subscribe")
	for channel, cause := range map[string]string{"public": "only private and presence", "private-encrypted-a": "encrypted"} {
		sender.subscribe(channel)
		whisper(channel, "1")
		sender.expectError("4301", cause)
	}
	sender.subscribe("private-a")
	whisper("private-a", mustJSON(strings.Repeat("x", 2000)))
	sender.expectError("4301", "max_message_bytes")

	for sent, want := range map[string]string{`{"a":[1]}`: `{"a":[1]}`, `"text"`: "text", `""`: ""} {
		whisper("private-a", sent)
		testkit.ExpectOutput(t, "the sender", other.expect("client-a", "private-a", want).UserID, "")
	}
	sender.sync() // The sender gets none of its events.
	for range 100 {
		whisper("private-a", "1")
	}
	sender.expectError("4301", "client_publish_rate")
}

func TestClientEventsAreOffByDefault(t *testing.T) {
	t.Parallel()
	c := connect(t, startApp(t), "")
	c.subscribe("private-a")
	c.write(`{"event":"client-a","channel":"private-a","data":1}`)
	c.expectError("4301", "client_events = true")
}

func TestSubscriptionLimits(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, append(configFlags(t, appConfig()), "--max-subscriptions-per-connection", "1", "--max-subscribers-per-key", "1")...)
	a, b := connect(t, n, ""), connect(t, n, "")
	a.subscribe("a")
	a.request("b", "")
	a.expectRefusal("b", "max_subscriptions_per_connection")
	b.request("a", "")
	b.expectRefusal("a", "max_subscribers_per_key")
}

// Pusher's clients connect to any path that contains /app/. Other requests with such a path must
// still reach their routes.
func TestKeyThatResemblesTheClientsPathStaysUsable(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	const path = "/v1/stream/team%2Fapp%2F1"
	testkit.DoHTTP(t, "PUT", n.AdminURL(path), "text", "Content-Type", "text/plain")
	if got := testkit.DoHTTP(t, "GET", n.PublicURL(path+"?offset=-1"), ""); got.Status != 200 || got.Body != "text" {
		t.Errorf("GET %s: %d %s, want the stream", path, got.Status, got.Body)
	}
}
