package test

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
)

// whyResponse is the response of GET /v1/why for one message.
type whyResponse struct {
	Outcome, Text, Do string
	Events            []struct{ Node, Text string }
	Similar, Missing  []string
}

// why asks what became of a message.
func (n *node) why(key, id string) (answer whyResponse) {
	n.t.Helper()
	a := doHTTP(n.t, "GET", n.adminURL("/v1/why?key="+url.QueryEscape(key)+"&id="+id), "")
	if err := json.Unmarshal([]byte(a.body), &answer); a.status != http.StatusOK || err != nil {
		n.t.Fatalf("why %q %s: %d %s", key, id, a.status, a.body)
	}
	return answer
}

// lateDelay is a delay that is long enough for a message to count as late.
const lateDelay = 1200 * time.Millisecond

// deliveredOrLate stands for either of the outcomes "delivered" and "late".
const deliveredOrLate = "delivered, late"

// expectWhy waits until the message has one of the outcomes in the comma-separated list outcome,
// and each of texts occurs in the response's text, advice or events.
func (n *node) expectWhy(key, id, outcome string, texts ...string) (answer whyResponse) {
	n.t.Helper()
	isExpected := func() bool {
		answer = n.why(key, id)
		all := answer.Text + " " + answer.Do
		for _, e := range answer.Events {
			all += "\n" + e.Text
		}
		hasOutcome := slices.Contains(strings.Split(outcome, ", "), answer.Outcome)
		return hasOutcome && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) })
	}
	if !poll(isExpected) {
		n.t.Fatalf("why %q %s is\n%+v\nwant %s with %q", key, id, answer, outcome, texts)
	}
	return answer
}

// pushID pushes and returns the message's ID.
func (n *node) pushID(key, payload, query string) string {
	n.t.Helper()
	a := doHTTP(n.t, "POST", n.adminURL("/v1/push/"+key+query), payload)
	var got struct{ ID string }
	if err := json.Unmarshal([]byte(a.body), &got); err != nil || got.ID == "" {
		n.t.Fatalf("push to %q: %d %s", key, a.status, a.body)
	}
	return got.ID
}

// numericID converts an ID to the numeric form that subscribers send.
func numericID(t *testing.T, id string) string {
	t.Helper()
	numeric, err := message.ParseID(id)
	if err != nil {
		t.Fatal(err)
	}
	return strconv.FormatInt(numeric, 10)
}

// subscribeFrom subscribes from the local address from. after is the ID to resume from, or "" for
// new messages only.
func (n *node) subscribeFrom(from, key, token, after string) *rawConn {
	n.t.Helper()
	p := dialFrom(n.t, from, n.public[0])
	args := []string{"sub", key, "60", token, "1"}
	if after != "" {
		args = append(args, after)
	}
	p.send(encodeCommand(args...))
	p.expect("+h\r\n")
	waitOut(n.t, 2*time.Millisecond)
	return p
}

// waitOut waits for d. Tests need it because connection records have a resolution of one
// millisecond.
func waitOut(t *testing.T, d time.Duration) {
	t.Helper()
	end := time.Now().Add(d)
	eventually(t, d.String()+" have gone by", func() bool { return time.Now().After(end) })
}

// /v1/why reports each possible outcome of a message with its cause.
func TestWhy(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--max-stored-per-key", "3")
	for name, test := range map[string]func(t *testing.T, n *node){
		"delivered": func(t *testing.T, n *node) {
			p := n.subscribeFrom("127.0.0.2", "delivered", "", "")
			id := n.pushID("delivered", "a secret", "")
			p.next()
			n.expectWhy("delivered", id, "delivered", "pushed and stored for 7 days", "sent to 127.0.0.2:", "acknowledged")
			n.expectWhy("delivered", numericID(t, id), "delivered")
		},
		"late, offline": func(t *testing.T, n *node) {
			p := n.subscribeFrom("127.0.0.2", "offline", "", "")
			first := n.pushID("offline", "1", "")
			p.next()
			p.Close()
			n.expectWhy("offline", first, "delivered")
			eventually(t, "the client is gone", func() bool { return len(n.connections("?key=offline", "").Connections) == 0 })
			id := n.pushID("offline", "2", "")
			n.expectWhy("offline", id, "waiting", "No client is subscribed", "kept for", "the client closed it")
			waitOut(t, lateDelay)
			n.subscribeFrom("127.0.0.3", "offline", "", numericID(t, first)).next()
			n.expectWhy("offline", id, "late", "The client was offline", "127.0.0.3:", "received it")
		},
		"returned without its last ID": func(t *testing.T, n *node) {
			n.subscribeFrom("127.0.0.2", "forgetful", "", "").Close()
			eventually(t, "the client is gone", func() bool { return len(n.connections("?key=forgetful", "").Connections) == 0 })
			id := n.pushID("forgetful", "1", "")
			n.subscribeFrom("127.0.0.2", "forgetful", "", "")
			n.expectWhy("forgetful", id, "waiting", "without the ID of its last message", "Make the client send the ID")
		},
		"expired": func(t *testing.T, n *node) {
			id := n.pushID("expired", "1", "?expire=1")
			eventually(t, "it has expired", func() bool {
				return !strings.Contains(doHTTP(t, "GET", n.adminURL("/v1/keys/expired/messages"), "").body, id)
			})
			n.subscribeFrom("127.0.0.2", "expired", "", "0")
			n.expectWhy("expired", id, "gone", "It has expired")
		},
		"deleted": func(t *testing.T, n *node) {
			id := n.pushID("deleted", "1", "")
			doHTTP(t, "DELETE", n.adminURL("/v1/keys/deleted/messages?id="+id), "")
			n.expectWhy("deleted", id, "gone", `It was deleted by "local program"`)
		},
		"displaced": func(t *testing.T, n *node) {
			id := n.pushID("displaced", "0", "")
			for range 3 {
				n.push("displaced", "1", "")
			}
			n.expectWhy("displaced", id, "gone", "removed to make room for newer messages")
		},
		"not stored": func(t *testing.T, n *node) {
			n.subscribeFrom("127.0.0.2", "unstored", "", "").Close()
			eventually(t, "the client is gone", func() bool { return len(n.connections("?key=unstored", "").Connections) == 0 })
			id := n.pushID("unstored", "1", "?expire=0")
			n.expectWhy("unstored", id, "not_stored", "no client was connected")
		},
		"wrong key": func(t *testing.T, n *node) {
			id := n.pushID("user-42", "1", "")
			if a := n.expectWhy("user-24", id, "never_pushed", `It was pushed to "user-42"`); !slices.Equal(a.Similar, []string{"user-42"}) {
				t.Errorf("similar keys are %q", a.Similar)
			}
			n.expectWhy("nobody-ever-used-it", id, "never_pushed", "Nothing is known about this key")
		},
		"several clients": func(t *testing.T, n *node) {
			here, away := n.subscribeFrom("127.0.0.2", "room", "", ""), n.subscribeFrom("127.0.0.3", "room", "", "")
			away.Close()
			eventually(t, "one is gone", func() bool { return len(n.connections("?key=room", "").Connections) == 1 })
			id := n.pushID("room", "1", "")
			here.next()
			n.expectWhy("room", id, "waiting", "Received by 1 of 2 clients. Not received by 127.0.0.3:", "(offline)")
			n.subscribeFrom("127.0.0.3", "room", "", "0").next()
			n.expectWhy("room", id, deliveredOrLate, "Delivered to both clients")
		},
	} {
		t.Run(name, func(t *testing.T) { test(t, n.withT(t)) })
	}
}

// A client that has lost its network does not acknowledge the messages that are sent to it. It
// receives them again when it reconnects.
func TestWhyOfLostNetwork(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--max-message-bytes", "8MiB")
	g := newFaultProxy(t, n.public[0])
	p := dial(t, g.addr())
	p.send(encodeCommand("sub", "k", "60", "", "1"))
	p.expect("+h\r\n")
	waitOut(t, 2*time.Millisecond)
	first := n.pushID("k", "1", "")
	p.next()
	g.hold()
	// This is more than the socket buffers hold.
	id := n.pushID("k", strings.Repeat("x", 8<<20), "")
	n.expectWhy("k", id, "unconfirmed", "has not acknowledged it yet")
	n.expectWhy("k", first, "delivered")
	g.drop()
	n.expectWhy("k", id, "unconfirmed", "the client had lost its network", "sent again when the client returns")
	waitOut(t, lateDelay)
	n.subscribeFrom("127.0.0.3", "k", "", numericID(t, first)).next()
	n.expectWhy("k", id, "late", "It was sent at once, but the client had lost its network", "not acknowledged: the last", "received it, acknowledged")
}

// A client whose token was revoked is refused, and the answer says so.
func TestWhyOfRevokedToken(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--auth", "token")
	token := n.registerToken("k", "")
	p := n.subscribeFrom("127.0.0.2", "k", token, "")
	first := n.pushID("k", "1", "")
	p.next()
	doHTTP(t, "DELETE", n.adminURL("/v1/keys/k/tokens"), "")
	p.expectEnd("")
	id := n.pushID("k", "2", "")
	again := dialFrom(t, "127.0.0.2", n.public[0])
	again.send(encodeCommand("sub", "k", "60", token, "1", numericID(t, first)))
	again.expectEnd("-a\r\n")
	n.expectWhy("k", id, "waiting", "it was refused", "Give the client a new token", "refused (")
	waitOut(t, lateDelay)
	n.subscribeFrom("127.0.0.2", "k", n.registerToken("k", ""), numericID(t, first)).next()
	n.expectWhy("k", id, "late", "When it returned, it was refused")
}

// A client that stops reading is closed, and the answer says why.
func TestWhyOfSlowReader(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--max-pending-bytes", "1MiB")
	p := n.subscribeFrom("127.0.0.2", "k", "", "")
	p.setReadBuffer(4 << 10)
	id := ""
	eventually(t, "it is closed", func() bool {
		id = n.pushID("k", strings.Repeat("x", 512<<10), "")
		return n.closedCount("slow") > 0
	})
	// The outcome depends on whether the message still fitted into the socket.
	n.expectWhy("k", id, "waiting, unconfirmed", "did not read fast enough")
}

// After kill -9, the position from which the client resumes shows which messages it has.
func TestWhyAfterKill(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	p := n.subscribeFrom("127.0.0.2", "k", "", "")
	seen := n.pushID("k", "1", "")
	p.next()
	n.expectWhy("k", seen, "delivered")
	eventually(t, "the record of the connection is written", func() bool { return n.metricValue("gopush_connection_records_total") > 0 })
	n = n.restart()
	n.expectWhy("k", seen, "unconfirmed", "which was killed")
	missed := n.pushID("k", "2", "")
	n.subscribeFrom("127.0.0.2", "k", "", numericID(t, seen)).next()
	n.expectWhy("k", seen, "delivered")
	n.expectWhy("k", missed, deliveredOrLate)
	n = n.restart()
	n.expectWhy("k", seen, "delivered")
}

// gopush why prints the outcome, the events and advice. Its exit code says whether the message was
// delivered.
func TestWhyCommand(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	const awkward = "k\u202e\u001b" // The second control character is not allowed in a key.
	key := strings.TrimSuffix(awkward, "\u001b")
	p := n.subscribeFrom("127.0.0.2", key, "", "")
	id := n.pushID(url.PathEscape(key), "a secret", "")
	p.next()
	n.expectWhy(key, id, "delivered")
	waiting := n.pushID("other", "a secret", "")
	for _, test := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{key, id}, 0, "Delivered. The client was connected"},
		{[]string{key, numericID(t, id)}, 0, "sent to 127.0.0.2:"},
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
		out, errs, code := runCommand(t, "", append([]string{"why", "--admin", n.admin[0]}, test.args...)...)
		if code != test.code || !strings.Contains(out+errs, test.want) || strings.Contains(out, "secret") {
			t.Errorf("gopush why %q ends with %d, want %d, and prints\n%s%s\nwant %q", test.args, code, test.code, out, errs, test.want)
		}
		if !slices.Contains(test.args, "--json") && strings.ContainsAny(out+errs, "\u202e\u001b") {
			t.Errorf("gopush why %q steers the terminal: %q", test.args, out+errs)
		}
	}
}

// GET /v1/keys/{key}/connections lists both open and closed connections of the key.
func TestPastConnectionsOfKey(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n.subscribeFrom("127.0.0.2", "k", "", "").Close()
	p := n.subscribeFrom("127.0.0.3", "k", "", "0")
	id := n.pushID("k", "1", "")
	p.next()
	var list struct {
		Connections []struct {
			Address, Speaks, Reason string
			Ended                   *string
			SentUpTo                string `json:"sent_up_to"`
			AcknowledgedUpTo        string `json:"acknowledged_up_to"`
		}
	}
	eventually(t, "both are listed, and the open one has the message", func() bool {
		list.Connections = nil
		a := doHTTP(t, "GET", n.adminURL("/v1/keys/k/connections"), "")
		if err := json.Unmarshal([]byte(a.body), &list); a.status != 200 || err != nil {
			t.Fatalf("%d %s", a.status, a.body)
		}
		c := list.Connections
		return len(c) == 2 && c[0].Ended == nil && c[0].SentUpTo == id && c[0].AcknowledgedUpTo == id && strings.HasPrefix(c[0].Address, "127.0.0.3:") &&
			c[1].Ended != nil && c[1].Reason == "peer_closed"
	})
}

// Behind a proxy only the proxy has acknowledged a message, and the answer says so.
func TestWhyBehindProxy(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--trusted-proxies", "127.0.0.1/32")
	p := dial(t, n.public[0])
	p.send("PROXY TCP4 192.0.2.7 192.0.2.1 4711 6969\r\n" + encodeCommand("sub", "k", "60", "", "1"))
	p.expect("+h\r\n")
	waitOut(t, 2*time.Millisecond)
	id := n.pushID("k", "1", "")
	p.next()
	n.expectWhy("k", id, "unconfirmed", "The proxy in front of the client has the message", "192.0.2.7:4711")
	p.Close()
	n.expectWhy("k", id, "unconfirmed", "192.0.2.7:4711 closed", "not known whether the client has received the message", "acknowledged by the proxy")
	// By resuming after id, the app itself confirms the message.
	n.subscribeFrom("127.0.0.2", "k", "", numericID(t, id))
	n.expectWhy("k", id, "delivered")
}
