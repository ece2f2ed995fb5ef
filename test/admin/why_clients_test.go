package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Consumer groups are not subscribers, but /v1/why also reports what they have read and
// acknowledged.
func TestWhyOfConsumerGroup(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	c, ctx := testkit.NewBlockingClient(t, n), t.Context()
	if err := c.XGroupCreateMkStream(ctx, "k", "mailer", "0").Err(); err != nil {
		t.Fatal(err)
	}
	id := n.PushID("k", "1", "")
	n.ExpectWhy("k", id, "waiting", `Not read yet by consumer group "mailer"`)
	read, err := c.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "mailer", Consumer: "one", Streams: []string{"k", ">"}}).Result()
	if err != nil {
		t.Fatal(err)
	}
	n.ExpectWhy("k", id, "unconfirmed", `by consumer group "mailer" (consumer "one")`)
	if err := c.XAck(ctx, "k", "mailer", read[0].Messages[0].ID).Err(); err != nil {
		t.Fatal(err)
	}
	n.ExpectWhy("k", id, "unknown", `Acknowledged by consumer group "mailer"`)
}

// A blocking read is not a subscription, so the node does not record which messages it returns.
func TestWhyOfBlockingReads(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	n.AskRedis("XGROUP", "CREATE", "jobs", "mailer", "0", "MKSTREAM")
	job := n.PushID("jobs", "1", "")
	n.AskRedis("XREADGROUP", "GROUP", "mailer", "one", "STREAMS", "jobs", ">")
	testkit.Dial(t, n.Admin[0]).Send(testkit.EncodeCommand("XREADGROUP", "GROUP", "mailer", "one", "BLOCK", "0", "STREAMS", "jobs", ">"))
	testkit.Dial(t, n.Admin[0]).Send(testkit.EncodeCommand("XREAD", "BLOCK", "0", "STREAMS", "news", "$"))
	testkit.Eventually(t, "both reads wait", func() bool { return n.MetricValue("gopush_redis_connections_blocked") == 2 })

	if got := n.Why("jobs", job); got.Outcome != "unconfirmed" || !strings.HasPrefix(got.Text, "Read, and not acknowledged") {
		t.Errorf("why of a job is %+v, want only the state of the consumer group", got)
	}
	got := n.Why("news", n.PushID("news", "1", ""))
	if !strings.Contains(got.Text, "XREAD") || strings.Contains(fmt.Sprint(got), "not been sent") {
		t.Errorf("why of a message that XREAD has returned is %+v, want that the node does not record it", got)
	}
}

// Both the outcome and the sight of such a message are "delivered".
func TestWhyOfAUserNamesEachStateOnce(t *testing.T) {
	t.Parallel()
	s := &scene{testkit.StartNode(t, causeFlags...), map[string]string{}}
	id := s.PushID("inbox:%23ada", "1", "")
	testkit.DoHTTP(t, "POST", s.PublicURL("/v1/ack/inbox:%23ada?device=tv&id="+id+"&token="+s.tokenOf("ada")), "")
	if out, _, _ := testkit.RunCommand(t, "", "why", "--admin", s.Admin[0], "--user", "ada"); !strings.Contains(out, id+"  delivered, silent") {
		t.Errorf("gopush why --user prints\n%swant the states \"delivered, silent\"", out)
	}
}

// A client program that is killed or hangs may not have read a message, although its operating
// system has acknowledged the TCP data.
func TestWhyOfStoppedProgram(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--min-heartbeat", "1s")
	killed := n.SubscribeFrom("127.0.0.2", "killed", "", "")
	id := n.PushID("killed", "1", "")
	// The node cannot know yet that the program will not read the message.
	n.ExpectWhy("killed", id, "delivered", "its machine has acknowledged")
	killed.Close() // The unread message is lost, as when the system kills a program.
	n.ExpectWhy("killed", id, "unconfirmed", "The client program stopped")

	hangs := testkit.DialFrom(t, "127.0.0.2", n.Public[0])
	hangs.Send(testkit.EncodeCommand("sub", "hangs", "1", "", "1"))
	hangs.Expect("+h\r\n")
	id = n.PushID("hangs", "1", "")
	testkit.Eventually(t, "it is closed", func() bool { return n.ClosedCount("heartbeat_timeout") > 0 })
	n.ExpectWhy("hangs", id, "unconfirmed", "The client program stopped")
}

// The subscribers of a chat room all start at the same message ID. /v1/why must still count them as
// separate clients, because some of them may read a message that others do not read.
func TestWhyOfRoomAtOnePosition(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	first := n.PushID("room", "1", "")
	var all []*testkit.RawConn
	for range 3 {
		all = append(all, n.SubscribeFrom("127.0.0.2", "room", "", numericID(t, first)))
	}
	id := n.PushID("room", "2", "")
	n.ExpectWhy("room", id, "delivered", "all 3 clients")
	for _, p := range all[:2] {
		p.Next()
	}
	all[2].Close() // This client has not read the message.
	n.ExpectWhy("room", id, "unconfirmed", "confirmed for 2 of 3 clients")
}

// A Centrifuge client has many channels on one connection, and /v1/why answers for each separately.
func TestWhyOfCentrifugeClient(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--rules", "$=subscribe:token")
	c := testkit.CentrifugeSDKNamed("js-json").Connect(t, testkit.CentrifugeRequest{URL: n.Public[0]})
	c.Subscribe("a", "b", "c")
	id := n.PushID("a", `"1"`, "")
	c.Next("publication", "a")
	n.ExpectWhy("a", id, "delivered", "(Centrifuge, ")
	n.ExpectWhy("b", id, "never_pushed, unknown, not_stored")

	c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: "$private"})
	secret := n.PushID("$private", `"1"`, "")
	n.ExpectWhy("$private", secret, "waiting", "No client could subscribe", "token")

	c.Do(testkit.CentrifugeRequest{Do: "unsubscribe", Channel: "b"})
	testkit.Eventually(t, "it has left one channel", func() bool { return len(n.Connections("?key=b", "").Connections) == 0 })
	left := n.PushID("b", `"1"`, "")
	n.ExpectWhy("b", left, "waiting", "the client unsubscribed")

	// After a restart, the node reuses connection numbers.
	n = n.Restart()
	missed := n.PushID("a", `"2"`, "")
	n.ExpectWhy("a", missed, "waiting", "was killed")
	c = testkit.CentrifugeSDKNamed("js-json").Connect(t, testkit.CentrifugeRequest{URL: n.Public[0]})
	c.Subscribe("a", "b", "c")
	later := n.PushID("a", `"3"`, "")
	c.Next("publication", "a")
	c.Do(testkit.CentrifugeRequest{Do: "disconnect"})
	n.ExpectWhy("a", later, "delivered")
	testkit.Eventually(t, "the client has disconnected", func() bool { return len(n.Connections("?key=a", "").Connections) == 0 })
	n.ExpectWhy("a", missed, "waiting", "without the ID of its last message")
}
