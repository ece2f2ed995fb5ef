package test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// Witness is a well-behaved subscriber. Tests use it to check that misbehaving clients do not
// affect others.
type Witness struct {
	n    *Node
	conn *RawConn
	seen int
	Push func(payload string) // pushes to the witness's key; nil means Node.startTraffic
}

func NewWitness(n *Node) *Witness {
	n.T.Helper()
	return &Witness{n: n, conn: n.Subscribe("witness", "", "1")}
}

// Check verifies that the witness receives a new message and a reply to a heartbeat.
func (w *Witness) Check(t *testing.T) {
	t.Helper()
	w.seen++
	if payload := fmt.Sprint(w.seen); w.Push != nil {
		w.Push(payload)
	} else {
		w.n.WithT(t).Push("witness", payload, "?expire=0")
	}
	p := &RawConn{t, w.conn.Conn, w.conn.Reader}
	if got, want := p.ReadMessage(), fmt.Sprintf(`{"msg":%d,"mid":`, w.seen); !strings.HasPrefix(got, want) {
		t.Fatalf("the witness got %s, want %s…", got, want)
	}
	p.Send("h")
	p.Expect("+h\r\n")
}

// invalidSubscribeCommands lists invalid first commands of the subscriber protocol. The node
// replies -p to each and closes the connection. See docs/reference/protocol.md, "Errors".
var invalidSubscribeCommands = []struct{ name, sent string }{
	{"no arguments", EncodeCommand("sub")},
	{"no heartbeat", EncodeCommand("sub", "k")},
	{"seven arguments", EncodeCommand("sub", "k", "30", "t", "1", "0", "x")},
	{"an unknown command", EncodeCommand("push", "k", "30")},
	{"the beginning of a command", EncodeCommand("su", "k", "30")},
	{"more than a command", EncodeCommand("subs", "k", "30")},
	{"an HTTP method as a command", EncodeCommand("POST", "k", "30")},
	{"an HTTP header as a command", EncodeCommand("Host:", "k", "30")},
	{"an inline command", "sub k 30\r\n"},

	{"an empty key", EncodeCommand("sub", "", "30")},
	{"a key of 256 bytes", EncodeCommand("sub", strings.Repeat("k", 256), "30")},
	{"a key with NUL", EncodeCommand("sub", "k\x00", "30")},
	{"a key with a line end", EncodeCommand("sub", "a\r\nb", "30")},
	{"a key with DEL", EncodeCommand("sub", "k\x7f", "30")},
	{"a key with a C1 control character", EncodeCommand("sub", "k\u0085", "30")},
	{"a key that is not UTF-8", EncodeCommand("sub", "k\xff", "30")},
	{"a key with half a character", EncodeCommand("sub", "k\xc3", "30")},
	{"a key with a surrogate", EncodeCommand("sub", "k\xed\xa0\x80", "30")},

	{"an empty heartbeat", EncodeCommand("sub", "k", "")},
	{"heartbeat 29", EncodeCommand("sub", "k", "29")},
	{"heartbeat 0", EncodeCommand("sub", "k", "0")},
	{"heartbeat 86401", EncodeCommand("sub", "k", "86401")},
	{"a heartbeat that overflows seconds as nanoseconds", EncodeCommand("sub", "k", "9223372037")},
	{"a heartbeat that overflows int64", EncodeCommand("sub", "k", "9223372036854775808")},
	{"a heartbeat that overflows uint64", EncodeCommand("sub", "k", "18446744073709551646")},
	{"a negative heartbeat", EncodeCommand("sub", "k", "-30")},
	{"a heartbeat with a plus", EncodeCommand("sub", "k", "+30")},
	{"a heartbeat with a space", EncodeCommand("sub", "k", " 30")},
	{"a heartbeat with a fraction", EncodeCommand("sub", "k", "30.5")},
	{"a heartbeat in hexadecimal", EncodeCommand("sub", "k", "0x30")},
	{"a heartbeat with a unit", EncodeCommand("sub", "k", "30s")},

	{"a negative mid", EncodeCommand("sub", "k", "30", "", "1", "-1")},
	{"a mid that is a word", EncodeCommand("sub", "k", "30", "", "1", "last")},
	{"a mid that overflows", EncodeCommand("sub", "k", "30", "", "1", "9223372036854775808")},
	{"half an ID", EncodeCommand("sub", "k", "30", "", "1", "1700000000000-")},
}

func TestInvalidSubscribeIsRejected(t *testing.T) {
	ForEachEngine(t, nil, func(t *testing.T, n *Node) {
		w := NewWitness(n)
		for _, tt := range invalidSubscribeCommands {
			t.Run(tt.name, func(t *testing.T) { n.WithT(t).ExpectCommandRejected(tt.sent) })
		}
		w.Check(t)
	})
}

// The client receives the protocol's error reply even if it sends more bytes after the invalid
// command.
func TestRejectionArrivesDespiteTrailingInput(t *testing.T) {
	ForEachEngine(t, nil, func(t *testing.T, n *Node) {
		for _, after := range []string{"h", EncodeCommand("sub", "k", "30"), strings.Repeat("x", 1<<20)} {
			p := Dial(t, n.Public[0])
			p.TrySend(EncodeCommand("sub", "k", "29") + after)
			p.ExpectEnd("-p\r\n")
		}
	})
}

func TestSubscribersPerKeyAreLimited(t *testing.T) {
	ForEachEngine(t, []string{"--max-subscribers-per-key", "2"}, func(t *testing.T, n *Node) {
		first, second := n.Subscribe("k"), n.SubscribeWS("k", "")
		third := Dial(t, n.Public[0])
		third.Send(EncodeCommand("sub", "k", "30"))
		third.ExpectEnd("-c\r\n")
		third.Close()
		web := n.Upgrade("k", "")
		web.ExpectText("-c\r\n")
		web.ExpectClose(1008)
		web.Close()
		n.ExpectClosed("max_subscribers_per_key", 2)
		n.Subscribe("another key")

		n.Push("k", "1", "?expire=0")
		first.ReadMessage()
		second.ReadMessage()
		first.Close()
		Eventually(t, "room for another subscriber", func() bool {
			p := Dial(t, n.Public[0])
			p.Send(EncodeCommand("sub", "k", "30"))
			answer, err := p.Reader.ReadString('\n')
			return answer == "+h\r\n" && err == nil
		})
	})
}

// Admin and ops listeners do not accept the subscriber protocol. A public listener that is not on
// loopback needs tokens or the operator's explicit consent, and other listeners must not be a way
// around that rule.
func TestOnlyPublicListenersServeSubscribers(t *testing.T) {
	ForEachEngine(t, nil, func(t *testing.T, n *Node) {
		w := NewWitness(n)
		for addr, answer := range map[string]string{n.Admin[0]: "-ERR unknown command 'sub', with args beginning with: 'k' '30' \r\n", n.Ops[0]: "-p\r\n"} {
			p := Dial(t, addr)
			p.Send(EncodeCommand("sub", "k", "30"))
			if got, err := p.Reader.ReadString('\n'); got != answer || err != nil {
				t.Errorf("sub on %s is answered with %q, %v, want %q", addr, got, err, answer)
			}
			p.Close()
			p = Dial(t, addr)
			if resp, _ := p.RoundTrip(strings.Replace(WSHandshake("k", ""), "example.com", addr, 1)); resp.StatusCode != http.StatusNotFound {
				t.Errorf("a handshake on %s is answered with %s, want 404", addr, resp.Status)
			}
		}
		w.Check(t)
	})
}
