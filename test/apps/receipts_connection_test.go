package apps

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A terminal is a client of the subscriber protocol, over TCP or WebSocket.
type terminal struct {
	send, expect func(text string)
	next         func() testkit.SubscriberMessage
	// expectRejected expects the end of the connection after invalid input.
	expectRejected func()
}

type connectTerminal func(n *testkit.Node, key, token string) terminal

func connectTCPTerminal(n *testkit.Node, key, token string) terminal {
	c := n.Subscribe(key, token, "1")
	return terminal{c.Send, c.Expect, c.Next, func() { c.ExpectEnd("") }}
}

func connectWebSocketTerminal(n *testkit.Node, key, token string) terminal {
	c := n.SubscribeWS(key, "&ver=1&token="+url.QueryEscape(token))
	send := func(text string) { c.Send(testkit.MaskedFrame(testkit.FinBit|testkit.OpText, text)) }
	return terminal{send, c.ExpectText, c.Next, func() {
		c.ExpectText("-p\r\n")
		c.ExpectCloseReason(1008, "bad_heartbeat")
	}}
}

func forEachTerminal(t *testing.T, test func(t *testing.T, connect connectTerminal)) {
	t.Parallel()
	for name, connect := range map[string]connectTerminal{"tcp": connectTCPTerminal, "websocket": connectWebSocketTerminal} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, connect)
		})
	}
}

// acknowledge sends a receipt of the device "pump", and expects that it is stored.
func (c terminal) acknowledge(id string) {
	c.send("ack " + id + " pump\r\n")
	c.expect("+k " + id + "\r\n")
}

func TestReceiptOnConnectionMovesThePositionOfHTTP(t *testing.T) {
	forEachTerminal(t, func(t *testing.T, connect connectTerminal) {
		n := testkit.StartNode(t, deviceFlags()...)
		tokens := map[string]string{
			"in:user":       deviceToken(t, "ann"),
			"open-key":      sdkToken(t, `{"sub":"ann","channel":"open-key"}`),
			"closed:key":    sdkToken(t, `{"sub":"ann","channel":"closed:key"}`),
			"closed:listed": sdkToken(t, `{"sub":"ann","channels":["closed:listed"]}`),
			"closed:plain":  n.RegisterToken("closed:plain", `{}`),
			"closed:user":   n.RegisterToken("closed:user", `{"user":"ann"}`),
		}
		positions := map[string]string{}
		for key, token := range tokens {
			ids := pushForReceipts(n, key, 3)
			c := connect(n, key, token)
			c.acknowledge("0")
			c.acknowledge(ids[2])
			c.acknowledge(ids[1])
			positions[key] = ids[2]
		}

		n.Kill()
		n = n.Restart(deviceFlags()...)
		for key, token := range tokens {
			expectAckAnswer(t, callAckRoute(n, "GET", key+"?device=pump", token), positions[key], 1)
			expectAckAnswer(t, callAckRoute(n, "GET", key, token), "0-0", 3)
		}
	})
}

func TestOnlyMalformedReceiptClosesTheConnection(t *testing.T) {
	forEachTerminal(t, func(t *testing.T, connect connectTerminal) {
		n := testkit.StartNode(t, deviceFlags()...)
		for token, code := range map[string]string{"": "anonymous", deviceToken(t, "ann"): "bad_id"} {
			c := connect(n, "in:1", token)
			c.send("ack 39000000000000000 pump\n")
			c.expect("-k 39000000000000000 " + code + "\r\n")
			c.send("h")
			c.expect("+h\r\n")
		}

		for _, input := range []string{"ack 0\r\n", "ack 0 \r\n", "ack pump 0\r\n", "ax", "ack 0 " + strings.Repeat("d", 200)} {
			c := connect(n, "in:1", deviceToken(t, "ann"))
			c.send(input)
			c.expectRejected()
		}
		expectUnreadOfReceipts(n, "in:1", "", "")
	})
}

func TestReceiptsMayArriveInAnyPackets(t *testing.T) {
	testkit.ForEachEngine(t, deviceFlags(), func(t *testing.T, n *testkit.Node) {
		ids := pushForReceipts(n, "in:1", 2)
		c := n.DialPublic()
		c.Send(testkit.EncodeCommand("sub", "in:1", "600", deviceToken(t, "ann")) + "hack 0 hall 1\n")
		c.Expect("+h\r\n+h\r\n+k 0\r\n")

		c.SendBytewise("h\r\nack " + ids[1] + " hall 1\r\n")
		c.Expect("+h\r\n+k " + ids[1] + "\r\n")

		c.Send(strings.Repeat("ack 0 hall 1\n", 40) + "ack " + ids[2] + " hall 1\n")
		c.CloseWrite()
		c.ExpectEnd(strings.Repeat("+k 0\r\n", 40) + "+k " + ids[2] + "\r\n")
		expectUnreadOfReceipts(n, "in:1", "", "ann/hall 1+0")
	})
}

func startNodeWithStoreProxy(t *testing.T, flags ...string) (*testkit.Node, *testkit.FaultProxy) {
	store := testkit.NewFaultProxy(t, testkit.StartStore(t).Addr)
	flags = append(flags, "--store", "redis", "--redis.address", store.Addr())
	return testkit.StartNode(t, deviceFlags(flags...)...), store
}

func TestMessagesAndHeartbeatsPassWaitingReceipts(t *testing.T) {
	forEachTerminal(t, func(t *testing.T, connect connectTerminal) {
		n, store := startNodeWithStoreProxy(t)
		pushForReceipts(n, "in:1", 1)
		c := connect(n, "in:1", deviceToken(t, "ann"))

		// The first push to a subscriber claims the key, for which the node needs the store.
		n.Push("in:1", "0", "?expire=0")
		c.next()

		store.Hold()
		for id := range 15 {
			c.send(fmt.Sprintf("ack %d pump\n", id))
		}
		c.send("h")
		c.expect("+h\r\n")

		// With 16 receipts in flight, the node reads no further input.
		c.send("ack 15 pump\n")
		c.send("h")
		if _, err := n.TryPushID("in:1", "1", "0"); err != nil {
			t.Fatal(err)
		}
		c.next()

		store.Release()
		for id := range 8 {
			c.expect(fmt.Sprintf("+k %d\r\n", id))
		}
		c.expect("+h\r\n")
	})
}

func TestHeartbeatBehindReceiptsIsNotLate(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n, store := startNodeWithStoreProxy(t, "--min-heartbeat", "1s")
	c := n.DialPublic()
	c.Send(testkit.EncodeCommand("sub", "in:1", "1", deviceToken(t, "ann")))
	c.Expect("+h\r\n")

	store.HoldRequests("pump")
	c.Send(strings.Repeat("ack 0 pump\n", 16) + "h")
	testkit.WaitOut(t, 8*time.Second)
	store.Release()
	c.Expect(strings.Repeat("+k 0\r\n", 8) + "+h\r\n")
}

func TestReceiptIsRefusedWhileTheStoreFails(t *testing.T) {
	t.Parallel()
	n, store := startNodeWithStoreProxy(t)
	c := connectTCPTerminal(n, "in:1", deviceToken(t, "ann"))

	store.HoldRequests("pump")
	c.send("ack 0 pump\n")
	testkit.Eventually(t, "the node writes the receipt", func() bool { return store.HeldRequests.Load() > 0 })
	store.Cut()
	c.expect("-k 0 unavailable\r\n")
}
