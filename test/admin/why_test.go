package admin

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// lateDelay is a delay that is long enough for a message to count as late.
const lateDelay = 1200 * time.Millisecond

// numericID converts an ID to the numeric form that subscribers send.
func numericID(t *testing.T, id string) string {
	t.Helper()
	numeric, err := message.ParseID(id)
	if err != nil {
		t.Fatal(err)
	}
	return strconv.FormatInt(numeric, 10)
}

// /v1/why reports each possible outcome of a message with its cause.
func TestWhy(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-stored-per-key", "3")
	for name, test := range map[string]func(t *testing.T, n *testkit.Node){
		"delivered": func(t *testing.T, n *testkit.Node) {
			p := n.SubscribeFrom("127.0.0.2", "delivered", "", "")
			id := n.PushID("delivered", "a secret", "")
			p.Next()
			n.ExpectWhy("delivered", id, "delivered", "pushed and stored for 7 days", "127.0.0.2:", "; sent at an unrecorded time, acknowledged")
			n.ExpectWhy("delivered", numericID(t, id), "delivered")
		},
		"late, offline": func(t *testing.T, n *testkit.Node) {
			p := n.SubscribeFrom("127.0.0.2", "offline", "", "")
			first := n.PushID("offline", "1", "")
			p.Next()
			p.Close()
			n.ExpectWhy("offline", first, "delivered")
			testkit.Eventually(t, "the client has disconnected", func() bool { return len(n.Connections("?key=offline", "").Connections) == 0 })
			id := n.PushID("offline", "2", "")
			n.ExpectWhy("offline", id, "waiting", "No client is subscribed", "kept for", "the client closed it")
			testkit.WaitOut(t, lateDelay)
			n.SubscribeFrom("127.0.0.3", "offline", "", numericID(t, first)).Next()
			n.ExpectWhy("offline", id, "late", "The client was offline", "127.0.0.3:", "received it")
		},
		"returned without its last ID": func(t *testing.T, n *testkit.Node) {
			n.SubscribeFrom("127.0.0.2", "forgetful", "", "").Close()
			testkit.Eventually(t, "the client has disconnected", func() bool { return len(n.Connections("?key=forgetful", "").Connections) == 0 })
			id := n.PushID("forgetful", "1", "")
			n.SubscribeFrom("127.0.0.2", "forgetful", "", "")
			n.ExpectWhy("forgetful", id, "waiting", "without the ID of its last message", "Make the client send the ID")
		},
		"expired": func(t *testing.T, n *testkit.Node) {
			id := n.PushID("expired", "1", "?expire=1")
			testkit.Eventually(t, "it has expired", func() bool {
				return !strings.Contains(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/expired/messages"), "").Body, id)
			})
			n.SubscribeFrom("127.0.0.2", "expired", "", "0")
			n.ExpectWhy("expired", id, "gone", "It has expired")
		},
		"deleted": func(t *testing.T, n *testkit.Node) {
			id := n.PushID("deleted", "1", "")
			testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/deleted/messages?id="+id), "")
			n.ExpectWhy("deleted", id, "gone", `It was deleted by "local program"`)
		},
		"trimmed": func(t *testing.T, n *testkit.Node) {
			id := n.PushID("displaced", "0", "")
			for range 3 {
				n.Push("displaced", "1", "")
			}
			n.ExpectWhy("displaced", id, "gone", "removed to make room for newer messages")
		},
		"not stored": func(t *testing.T, n *testkit.Node) {
			n.SubscribeFrom("127.0.0.2", "unstored", "", "").Close()
			testkit.Eventually(t, "the client has disconnected", func() bool { return len(n.Connections("?key=unstored", "").Connections) == 0 })
			id := n.PushID("unstored", "1", "?expire=0")
			n.ExpectWhy("unstored", id, "not_stored", "no client was connected")
		},
		"wrong key": func(t *testing.T, n *testkit.Node) {
			id := n.PushID("user-42", "1", "")
			if a := n.ExpectWhy("user-24", id, "never_pushed", `It was pushed to "user-42"`); !slices.Equal(a.Similar, []string{"user-42"}) {
				t.Errorf("similar keys are %q", a.Similar)
			}
			n.ExpectWhy("nobody-ever-used-it", id, "never_pushed", "Nothing is known about this key")
		},
		"several clients": func(t *testing.T, n *testkit.Node) {
			here, offline := n.SubscribeFrom("127.0.0.2", "room", "", ""), n.SubscribeFrom("127.0.0.3", "room", "", "")
			offline.Close()
			testkit.Eventually(t, "one client has disconnected", func() bool { return len(n.Connections("?key=room", "").Connections) == 1 })
			id := n.PushID("room", "1", "")
			here.Next()
			n.ExpectWhy("room", id, "waiting", "Received by 1 of 2 clients. Not received by 127.0.0.3:", "(offline)")
			n.SubscribeFrom("127.0.0.3", "room", "", "0").Next()
			n.ExpectWhy("room", id, testkit.DeliveredOrLate, "Delivered to both clients")
		},
	} {
		t.Run(name, func(t *testing.T) { test(t, n.WithT(t)) })
	}
}

// A client that has lost its network does not acknowledge the messages that are sent to it. It
// receives them again when it reconnects.
func TestWhyOfLostNetwork(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--max-message-bytes", "8MiB")
	g := testkit.NewFaultProxy(t, n.Public[0])
	p := testkit.Dial(t, g.Addr())
	p.Send(testkit.EncodeCommand("sub", "k", "60", "", "1"))
	p.Expect("+h\r\n")
	testkit.WaitOut(t, 2*time.Millisecond)
	first := n.PushID("k", "1", "")
	p.Next()
	g.Hold()
	// This message is larger than the socket buffers.
	id := n.PushID("k", strings.Repeat("x", 8<<20), "")
	n.ExpectWhy("k", id, "unconfirmed", "has not acknowledged it yet")
	n.ExpectWhy("k", first, "delivered")
	g.Drop()
	n.ExpectWhy("k", id, "unconfirmed", "the client had lost its network", "sent again when the client returns")
	testkit.WaitOut(t, lateDelay)
	n.SubscribeFrom("127.0.0.3", "k", "", numericID(t, first)).Next()
	n.ExpectWhy("k", id, "late", "It was sent on an earlier connection, but the client had lost its network", "not acknowledged: the last", "received it, acknowledged")
}

// A client whose token was revoked is refused, and /v1/why reports that.
func TestWhyOfRevokedToken(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token")
	token := n.RegisterToken("k", "")
	p := n.SubscribeFrom("127.0.0.2", "k", token, "")
	first := n.PushID("k", "1", "")
	p.Next()
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/tokens"), "")
	p.ExpectEnd("")
	id := n.PushID("k", "2", "")
	again := testkit.DialFrom(t, "127.0.0.2", n.Public[0])
	again.Send(testkit.EncodeCommand("sub", "k", "60", token, "1", numericID(t, first)))
	again.ExpectEnd("-a\r\n")
	n.ExpectWhy("k", id, "waiting", "it was refused", "Give the client a new token", "refused (")
	testkit.WaitOut(t, lateDelay)
	n.SubscribeFrom("127.0.0.2", "k", n.RegisterToken("k", ""), numericID(t, first)).Next()
	n.ExpectWhy("k", id, "late", "When it returned, it was refused")
}

// The node closes a client that stops reading, and /v1/why gives the reason.
func TestWhyOfSlowReader(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-pending-bytes", "1MiB")
	p := n.SubscribeFrom("127.0.0.2", "k", "", "")
	p.SetReadBuffer(4 << 10)
	id := ""
	testkit.Eventually(t, "it is closed", func() bool {
		id = n.PushID("k", strings.Repeat("x", 512<<10), "")
		return n.ClosedCount("slow") > 0
	})
	// The outcome depends on whether the message still fitted into the socket.
	n.ExpectWhy("k", id, "waiting, unconfirmed", "did not read fast enough")
}

// After kill -9, the position from which the client resumes shows which messages it has.
func TestWhyAfterKill(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	p := n.SubscribeFrom("127.0.0.2", "k", "", "")
	seen := n.PushID("k", "1", "")
	p.Next()
	n.ExpectWhy("k", seen, "delivered")
	testkit.Eventually(t, "the record of the connection is written", func() bool { return n.MetricValue("gopush_connection_records_total") > 0 })
	n = n.Restart()
	n.ExpectWhy("k", seen, "unconfirmed", "which was killed")
	missed := n.PushID("k", "2", "")
	n.SubscribeFrom("127.0.0.2", "k", "", numericID(t, seen)).Next()
	n.ExpectWhy("k", seen, "delivered")
	n.ExpectWhy("k", missed, testkit.DeliveredOrLate)
	n = n.Restart()
	n.ExpectWhy("k", seen, "delivered")
}

// The command "gopush why" prints the outcome, the events and advice. Its exit code says whether
// the message was delivered.
func TestWhyCommand(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	const awkward = "k\u202e\u001b" // A key may contain U+202E, but not U+001B.
	key := strings.TrimSuffix(awkward, "\u001b")
	p := n.SubscribeFrom("127.0.0.2", key, "", "")
	id := n.PushID(url.PathEscape(key), "a secret", "")
	p.Next()
	n.ExpectWhy(key, id, "delivered")
	waiting := n.PushID("other", "a secret", "")
	for _, test := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{key, id}, 0, "Delivered. The client was connected"},
		{[]string{key, numericID(t, id)}, 0, "; sent at an unrecorded time"},
		{[]string{key}, 0, id},
		{[]string{key, id, "--json"}, 0, `"outcome":"delivered"`},
		{[]string{"other", waiting}, 1, "No client has subscribed to this key."},
		{[]string{"other"}, 1, "waiting"},
		{[]string{"other", "--json"}, 1, `"outcome":"waiting"`},
		{[]string{"unknown"}, 1, ""},
		{[]string{"othr"}, 1, "similar keys are other"},
		{[]string{"other", "x"}, 2, ""},
		{nil, 2, ""},
	} {
		out, errs, code := testkit.RunCommand(t, "", append([]string{"why", "--admin", n.Admin[0]}, test.args...)...)
		if code != test.code || !strings.Contains(out+errs, test.want) || strings.Contains(out, "secret") {
			t.Errorf("gopush why %q ends with %d, want %d, and prints\n%s%s\nwant %q", test.args, code, test.code, out, errs, test.want)
		}
		if !slices.Contains(test.args, "--json") && strings.ContainsAny(out+errs, "\u202e\u001b") {
			t.Errorf("gopush why %q prints control characters: %q", test.args, out+errs)
		}
	}
}

// If a key's messages have expired, the key is not mistyped. The report about a user says which
// keys it leaves out.
func TestWhyCommandWithoutStoredMessages(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
	why := func(args ...string) string {
		out, errs, _ := testkit.RunCommand(t, "", append([]string{"why", "--admin", n.Admin[0]}, args...)...)
		return out + errs
	}
	n.PushID("offers1", "1", "")
	n.PushID("offers2", "1", "?expire=1")

	var got string
	testkit.Eventually(t, "the message has expired", func() bool {
		got = why("offers2")
		return strings.Contains(got, "has expired")
	})
	if strings.Contains(got, "similar keys") {
		t.Errorf("gopush why suggests other keys for an expired message:\n%s", got)
	}
	if got := why("--user", "ada"); !strings.Contains(got, "gopush why KEY --user") {
		t.Errorf("gopush why --user does not say how to ask about other keys:\n%s", got)
	}
}

// GET /v1/keys/{key}/connections lists both open and closed connections of the key.
func TestPastConnectionsOfKey(t *testing.T) {
	testenv.Linux(t, "the kernel's count of unacknowledged bytes")
	t.Parallel()
	n := testkit.StartNode(t)
	n.SubscribeFrom("127.0.0.2", "k", "", "").Close()
	n.ExpectClosed("peer_closed", 1) // Otherwise the push could reach this connection, too.
	p := n.SubscribeFrom("127.0.0.3", "k", "", "0")
	id := n.PushID("k", "1", "")
	p.Next()
	var list struct {
		Connections []struct {
			Address, Speaks, Reason string
			Ended                   *string
			SentUpTo                string `json:"sent_up_to"`
			AcknowledgedUpTo        string `json:"acknowledged_up_to"`
		}
	}
	testkit.Eventually(t, "both are listed, and the open one has the message", func() bool {
		list.Connections = nil
		a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k/connections"), "")
		if err := json.Unmarshal([]byte(a.Body), &list); a.Status != 200 || err != nil {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		c := list.Connections
		return len(c) == 2 && c[0].Ended == nil && c[0].SentUpTo == id && c[0].AcknowledgedUpTo == id && strings.HasPrefix(c[0].Address, "127.0.0.3:") &&
			c[1].Ended != nil && c[1].Reason == "peer_closed"
	})
}

// Behind a proxy, a TCP acknowledgement shows only that the proxy has received a message. /v1/why
// says so.
func TestWhyBehindProxy(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--trusted-proxies", "127.0.0.1/32")
	p := testkit.Dial(t, n.Public[0])
	p.Send("PROXY TCP4 192.0.2.7 192.0.2.1 4711 6969\r\n" + testkit.EncodeCommand("sub", "k", "60", "", "1"))
	p.Expect("+h\r\n")
	testkit.WaitOut(t, 2*time.Millisecond)
	id := n.PushID("k", "1", "")
	p.Next()
	n.ExpectWhy("k", id, "unconfirmed", "The proxy in front of the client has the message", "192.0.2.7:4711")
	p.Close()
	n.ExpectWhy("k", id, "unconfirmed", "192.0.2.7:4711 closed", "not known whether the client has received the message", "acknowledged by the proxy")
	// When the client resumes after the message's ID, it proves that it has received the message.
	n.SubscribeFrom("127.0.0.2", "k", "", numericID(t, id))
	n.ExpectWhy("k", id, "delivered")
}

func TestWhyListsNoRemovedMessageFromBeforeTheRecords(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--records-keep", "0")
	for _, id := range []string{n.PushID("k", "1", ""), n.PushID("k", "2", "")} {
		testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/messages?id="+id), "")
		if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/why?key=k"), ""); a.Status != http.StatusOK || strings.Contains(a.Body, id) {
			t.Errorf("the list is %d %s, want it without the deleted message %s", a.Status, a.Body, id)
		}
	}
}

func TestWhySuggestsSimilarKeysWithoutStoredMessages(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	n.Subscribe("room-2")
	id := n.PushID("room-3", "1", "")
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/room-3/messages?id="+id), "")
	a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/why?key=room-1&id="+id), "")
	if want := `"similar":["room-3","room-2"]`; !strings.Contains(a.Body, want) {
		t.Errorf("the answer is %s, want %s", a.Body, want)
	}
}
