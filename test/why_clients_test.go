package test

import (
	"testing"

	"github.com/redis/go-redis/v9"
)

// Consumer groups are not subscribers, but /v1/why also reports what they have read and
// acknowledged.
func TestWhyOfConsumerGroup(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	c, ctx := blockingClient(t, n), t.Context()
	if err := c.XGroupCreateMkStream(ctx, "k", "mailer", "0").Err(); err != nil {
		t.Fatal(err)
	}
	id := n.pushID("k", "1", "")
	n.expectWhy("k", id, "waiting", `Not read yet by consumer group "mailer"`)
	read, err := c.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "mailer", Consumer: "one", Streams: []string{"k", ">"}}).Result()
	if err != nil {
		t.Fatal(err)
	}
	n.expectWhy("k", id, "unconfirmed", `by consumer group "mailer" (consumer "one")`)
	if err := c.XAck(ctx, "k", "mailer", read[0].Messages[0].ID).Err(); err != nil {
		t.Fatal(err)
	}
	n.expectWhy("k", id, "unknown", `Acknowledged by consumer group "mailer"`)
}

// A program that is killed or hangs may not have read a message, although its machine has
// acknowledged it in TCP.
func TestWhyOfStoppedProgram(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--min-heartbeat", "1s")
	killed := n.subscribeFrom("127.0.0.2", "killed", "", "")
	id := n.pushID("killed", "1", "")
	// The node cannot know better yet.
	n.expectWhy("killed", id, "delivered", "its machine has acknowledged")
	killed.Close() // The unread message is lost, as when the system kills a program.
	n.expectWhy("killed", id, "unconfirmed", "The client program stopped")

	hangs := dialFrom(t, "127.0.0.2", n.public[0])
	hangs.send(encodeCommand("sub", "hangs", "1", "", "1"))
	hangs.expect("+h\r\n")
	id = n.pushID("hangs", "1", "")
	eventually(t, "it is closed", func() bool { return n.closedCount("heartbeat_timeout") > 0 })
	n.expectWhy("hangs", id, "unconfirmed", "The client program stopped")
}

// The clients of a chat room start at the same position. Each must still count as a separate
// client, because one may read a message that another does not.
func TestWhyOfRoomAtOnePosition(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	first := n.pushID("room", "1", "")
	var all []*rawConn
	for range 3 {
		all = append(all, n.subscribeFrom("127.0.0.2", "room", "", numericID(t, first)))
	}
	id := n.pushID("room", "2", "")
	n.expectWhy("room", id, "delivered", "all 3 clients")
	for _, p := range all[:2] {
		p.next()
	}
	all[2].Close() // This client has not read the message.
	n.expectWhy("room", id, "unconfirmed", "Received by 2 of 3 clients")
}

// A Centrifuge client has many channels on one connection, and /v1/why answers for each separately.
func TestWhyOfCentrifugeClient(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--rules", "$=subscribe:token")
	c := centrifugeSDKNamed("js-json").connect(t, centrifugeRequest{URL: n.public[0]})
	c.subscribe("a", "b", "c")
	id := n.pushID("a", `"1"`, "")
	c.next("publication", "a")
	n.expectWhy("a", id, "delivered", "(Centrifuge, ")
	n.expectWhy("b", id, "never_pushed, unknown, not_stored")

	c.do(centrifugeRequest{Do: "subscribe", Channel: "$private"})
	secret := n.pushID("$private", `"1"`, "")
	n.expectWhy("$private", secret, "waiting", "No client could subscribe", "token")

	c.do(centrifugeRequest{Do: "unsubscribe", Channel: "b"})
	eventually(t, "it has left one channel", func() bool { return len(n.connections("?key=b", "").Connections) == 0 })
	left := n.pushID("b", `"1"`, "")
	n.expectWhy("b", left, "waiting", "the client unsubscribed")

	// After a restart, the node reuses connection numbers.
	n = n.restart()
	missed := n.pushID("a", `"2"`, "")
	n.expectWhy("a", missed, "waiting", "was killed")
	c = centrifugeSDKNamed("js-json").connect(t, centrifugeRequest{URL: n.public[0]})
	c.subscribe("a", "b", "c")
	later := n.pushID("a", `"3"`, "")
	c.next("publication", "a")
	c.do(centrifugeRequest{Do: "disconnect"})
	n.expectWhy("a", later, "delivered")
	eventually(t, "it has gone", func() bool { return len(n.connections("?key=a", "").Connections) == 0 })
	n.expectWhy("a", missed, "waiting", "without the ID of its last message")
}
