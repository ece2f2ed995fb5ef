package test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// witness is a well-behaved subscriber. Tests use it to check that misbehaving clients do not
// affect others.
type witness struct {
	n    *node
	conn *rawConn
	seen int
	push func(payload string) // pushes to the witness's key; nil means node.startTraffic
}

func newWitness(n *node) *witness {
	n.t.Helper()
	return &witness{n: n, conn: n.subscribe("witness", "", "1")}
}

// check verifies that the witness receives a new message and a reply to a heartbeat.
func (w *witness) check(t *testing.T) {
	t.Helper()
	w.seen++
	if payload := fmt.Sprint(w.seen); w.push != nil {
		w.push(payload)
	} else {
		w.n.withT(t).push("witness", payload, "?expire=0")
	}
	p := &rawConn{t, w.conn.Conn, w.conn.reader}
	if got, want := p.readMessage(), fmt.Sprintf(`{"msg":%d,"mid":`, w.seen); !strings.HasPrefix(got, want) {
		t.Fatalf("the witness got %s, want %s…", got, want)
	}
	p.send("h")
	p.expect("+h\r\n")
}

// invalidSubscribeCommands lists invalid first commands of the subscriber protocol. The node
// replies -p to each and closes the connection. See docs/reference/protocol.md, "Errors".
var invalidSubscribeCommands = []struct{ name, sent string }{
	{"no arguments", encodeCommand("sub")},
	{"no heartbeat", encodeCommand("sub", "k")},
	{"seven arguments", encodeCommand("sub", "k", "30", "t", "1", "0", "x")},
	{"an unknown command", encodeCommand("push", "k", "30")},
	{"the beginning of a command", encodeCommand("su", "k", "30")},
	{"more than a command", encodeCommand("subs", "k", "30")},
	{"an HTTP method as a command", encodeCommand("POST", "k", "30")},
	{"an HTTP header as a command", encodeCommand("Host:", "k", "30")},
	{"an inline command", "sub k 30\r\n"},

	{"an empty key", encodeCommand("sub", "", "30")},
	{"a key of 256 bytes", encodeCommand("sub", strings.Repeat("k", 256), "30")},
	{"a key with NUL", encodeCommand("sub", "k\x00", "30")},
	{"a key with a line end", encodeCommand("sub", "a\r\nb", "30")},
	{"a key with DEL", encodeCommand("sub", "k\x7f", "30")},
	{"a key with a C1 control character", encodeCommand("sub", "k\u0085", "30")},
	{"a key that is not UTF-8", encodeCommand("sub", "k\xff", "30")},
	{"a key with half a character", encodeCommand("sub", "k\xc3", "30")},
	{"a key with a surrogate", encodeCommand("sub", "k\xed\xa0\x80", "30")},

	{"an empty heartbeat", encodeCommand("sub", "k", "")},
	{"heartbeat 29", encodeCommand("sub", "k", "29")},
	{"heartbeat 0", encodeCommand("sub", "k", "0")},
	{"heartbeat 86401", encodeCommand("sub", "k", "86401")},
	{"a heartbeat that overflows seconds as nanoseconds", encodeCommand("sub", "k", "9223372037")},
	{"a heartbeat that overflows int64", encodeCommand("sub", "k", "9223372036854775808")},
	{"a heartbeat that overflows uint64", encodeCommand("sub", "k", "18446744073709551646")},
	{"a negative heartbeat", encodeCommand("sub", "k", "-30")},
	{"a heartbeat with a plus", encodeCommand("sub", "k", "+30")},
	{"a heartbeat with a space", encodeCommand("sub", "k", " 30")},
	{"a heartbeat with a fraction", encodeCommand("sub", "k", "30.5")},
	{"a heartbeat in hexadecimal", encodeCommand("sub", "k", "0x30")},
	{"a heartbeat with a unit", encodeCommand("sub", "k", "30s")},

	{"a negative mid", encodeCommand("sub", "k", "30", "", "1", "-1")},
	{"a mid that is a word", encodeCommand("sub", "k", "30", "", "1", "last")},
	{"a mid that overflows", encodeCommand("sub", "k", "30", "", "1", "9223372036854775808")},
	{"half an ID", encodeCommand("sub", "k", "30", "", "1", "1700000000000-")},
}

func TestInvalidSubscribeIsRejected(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		w := newWitness(n)
		for _, tt := range invalidSubscribeCommands {
			t.Run(tt.name, func(t *testing.T) { n.withT(t).expectCommandRejected(tt.sent) })
		}
		w.check(t)
	})
}

// The client receives the protocol's error reply even if it sends more bytes after the invalid
// command.
func TestRejectionArrivesDespiteTrailingInput(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		for _, after := range []string{"h", encodeCommand("sub", "k", "30"), strings.Repeat("x", 1<<20)} {
			p := dial(t, n.public[0])
			p.trySend(encodeCommand("sub", "k", "29") + after)
			p.expectEnd("-p\r\n")
		}
	})
}

func TestSubscribersPerKeyAreLimited(t *testing.T) {
	forEachEngine(t, []string{"--max-subscribers-per-key", "2"}, func(t *testing.T, n *node) {
		first, second := n.subscribe("k"), n.subscribeWS("k", "")
		third := dial(t, n.public[0])
		third.send(encodeCommand("sub", "k", "30"))
		third.expectEnd("-c\r\n")
		third.Close()
		web := n.upgrade("k", "")
		web.expectText("-c\r\n")
		web.expectClose(1008)
		web.Close()
		n.expectClosed("max_subscribers_per_key", 2)
		n.subscribe("another key")

		n.push("k", "1", "?expire=0")
		first.readMessage()
		second.readMessage()
		first.Close()
		eventually(t, "room for another subscriber", func() bool {
			p := dial(t, n.public[0])
			p.send(encodeCommand("sub", "k", "30"))
			answer, err := p.reader.ReadString('\n')
			return answer == "+h\r\n" && err == nil
		})
	})
}

// Admin and ops listeners do not accept the subscriber protocol. A public listener that is not on
// loopback needs tokens or the operator's explicit consent, and other listeners must not be a way
// around that rule.
func TestOnlyPublicListenersServeSubscribers(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		w := newWitness(n)
		for addr, answer := range map[string]string{n.admin[0]: "-ERR unknown command 'sub', with args beginning with: 'k' '30' \r\n", n.ops[0]: "-p\r\n"} {
			p := dial(t, addr)
			p.send(encodeCommand("sub", "k", "30"))
			if got, err := p.reader.ReadString('\n'); got != answer || err != nil {
				t.Errorf("sub on %s is answered with %q, %v, want %q", addr, got, err, answer)
			}
			p.Close()
			p = dial(t, addr)
			if resp, _ := p.roundTrip(strings.Replace(wsHandshake("k", ""), "example.com", addr, 1)); resp.StatusCode != http.StatusNotFound {
				t.Errorf("a handshake on %s is answered with %s, want 404", addr, resp.Status)
			}
		}
		w.check(t)
	})
}
