package testkit

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

// SubscriberMessage is a message in the JSON format of the subscriber protocol.
type SubscriberMessage struct {
	Msg  json.RawMessage `json:"msg"`
	ID   int64           `json:"mid"`
	GID  *int            `json:"gid"`
	Prev *int64          `json:"prev"`
}

// ParseMessage decodes a message of the subscriber protocol.
func ParseMessage(t *testing.T, text string) SubscriberMessage {
	t.Helper()
	var m SubscriberMessage
	if err := json.Unmarshal([]byte(text), &m); err != nil {
		t.Fatalf("got %q: %v", text, err)
	}
	return m
}

// EncodeCommand encodes args as a RESP array of bulk strings.
func EncodeCommand(args ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b.String()
}

// Subscribe subscribes to key with the subscriber protocol over RESP. The optional arguments are a
// token, the protocol version, and the message ID to resume from.
func (n *Node) Subscribe(key string, more ...string) *RawConn {
	n.T.Helper()
	p := Dial(n.T, n.Public[0])
	p.Send(EncodeCommand(append([]string{"sub", key, "60"}, more...)...))
	p.Expect("+h\r\n")
	return p
}

// SubscribeFrom is like Subscribe, but connects from the given local IP address. The parameter
// "after" is the ID to resume from, or "" for new messages only.
func (n *Node) SubscribeFrom(from, key, token, after string) *RawConn {
	n.T.Helper()
	p := DialFrom(n.T, from, n.Public[0])
	args := []string{"sub", key, "60", token, "1"}
	if after != "" {
		args = append(args, after)
	}
	p.Send(EncodeCommand(args...))
	p.Expect("+h\r\n")
	WaitOut(n.T, 2*time.Millisecond)
	return p
}

// ReadMessage reads one RESP message of the subscriber protocol and returns its JSON.
func (p *RawConn) ReadMessage() string {
	p.T.Helper()
	head, err := p.Reader.ReadString('\n')
	var size int
	if _, scanErr := fmt.Sscanf(head, "$%d\r\n", &size); scanErr != nil {
		p.T.Fatalf("got %q (%v), want a message", head, err)
	}
	body := make([]byte, size+2)
	if _, err := io.ReadFull(p.Reader, body); err != nil {
		p.T.Fatal(err)
	}
	return string(body[:size])
}

// Next reads and parses the next message.
func (p *RawConn) Next() SubscriberMessage {
	p.T.Helper()
	return ParseMessage(p.T, p.ReadMessage())
}

// Resumer is a RESP or WebSocket subscriber that subscribed with a message ID.
type Resumer interface {
	ExpectText(string)
	Next() SubscriberMessage
}

// ExpectText is the same as Expect. It makes RawConn a Resumer.
func (p *RawConn) ExpectText(want string) {
	p.T.Helper()
	p.Expect(want)
}

// ExpectResumed checks that the next messages have the given IDs, and that each message names the
// ID of its predecessor in its "prev" field. The parameter "prev" is the expected predecessor of
// the first message.
func ExpectResumed(t *testing.T, r Resumer, prev int64, ids ...int64) {
	t.Helper()
	for i, id := range ids {
		m := r.Next()
		if m.Prev == nil || m.ID != id || *m.Prev != prev {
			t.Fatalf("message %d has ID %d and prev %v, want ID %d and prev %d", i, m.ID, m.Prev, id, prev)
		}
		prev = id
	}
}

// ExpectNoPending checks that r has no pending messages. It pushes a marker, which must be the next
// message that r receives.
func ExpectNoPending(t *testing.T, n *Node, r Resumer, key string) {
	t.Helper()
	n.Push(key, `"end"`, "?expire=0")
	if m := r.Next(); !strings.Contains(string(m.Msg), "end") {
		t.Fatalf("got %s with ID %d, want nothing before the end", m.Msg, m.ID)
	}
}

// ExpectCommandRejected sends an invalid command. It checks that the node replies with the error
// "-p", closes the connection, and counts it in the metrics with the reason "bad_command".
func (n *Node) ExpectCommandRejected(sent string) {
	n.T.Helper()
	before := n.ClosedCount("bad_command")
	p := Dial(n.T, n.Public[0])
	p.Send(sent)
	p.ExpectEnd("-p\r\n")
	p.Close()
	n.ExpectClosed("bad_command", before+1)
}

// Witness is a well-behaved subscriber. Tests use it to check that misbehaving clients do not
// affect others.
type Witness struct {
	n    *Node
	conn *RawConn
	seen int
	Push func(payload string) // pushes to the witness's key; nil means Node.Push
}

// NewWitness subscribes a Witness to the key "witness".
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
