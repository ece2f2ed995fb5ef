package test

import (
	"strings"
	"testing"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/encoding/protowire"
)

// TestCentrifugeFrames sends the exact bytes of those SDKs that the tests cannot run because they
// need another runtime. The field numbers are in client.proto of github.com/centrifugal/protocol.
func TestCentrifugeFrames(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--rules", "=subscribe:everybody publish:everybody")
	// commands 1 and 2: connect, and subscribe to "room"
	for sdk, opening := range map[string][]string{
		// These SDKs set flags that offer optional features, which gopush does not use.
		"swift": {"\r\b\x01\"\t\"\x05swift8\x02", "\f\b\x02*\b\n\x04roomp\x01"},
		"java":  {"\f\b\x01\"\b\"\x04java8\x02", "\f\b\x02*\b\n\x04roomp\x01"},
		// This SDK also encodes empty and false values.
		"dart": {"\f\b\x01\"\b\"\x04dart*\x00", "\x14\b\x02*\x10\n\x04room\x12\x00H\x00P\x00X\x00p\x01"},
		// This SDK sends several commands in one frame.
		"csharp": {"\f\b\x01\"\b\"\x06csharp\n\b\x02*\x06\n\x04room"},
	} {
		t.Run(sdk, func(t *testing.T) {
			t.Parallel()
			c := DialProtobuf(t, n, strings.NewReplacer("room", sdk[:4]))
			c.Send(opening...)
			if got := c.Next(); !strings.HasPrefix(got, "\b\x01*") || !strings.HasSuffix(got, "\x12\x06gopush8\x19@\x01") {
				// The reply must have the client's ID, the server's name, a ping interval of 25 s,
				// and the flag that pings must be answered.
				t.Errorf("connect answers %q", got)
			}
			if got := c.Next(); !strings.HasPrefix(got, "\b\x022") || !strings.Contains(got, "\x18\x012\x01g") || !strings.HasSuffix(got, "P\x01") {
				// The reply must be recoverable and positioned, with the epoch "g" and an optional
				// offset.
				t.Errorf("subscribe answers %q", got)
			}
			c.Send("\x00", "\x10\b\x03:\f\n\x04room\x12\x04\"hi\"") // a pong and a publish command
			answer, push := c.Next(), c.Next()
			if strings.HasPrefix(answer, `"`) {
				answer, push = push, answer
			}
			if answer != "\b\x03B\x00" || !strings.HasPrefix(push, "\"\x17\x12\x04"+sdk[:4]+"\"\x0f\"\x04\"hi\"0") {
				t.Errorf("publish answers %q and pushes %q", answer, push)
			}
			c.Send("\n\b\x042\x06\n\x04room")
			if got := c.Next(); got != "\b\x04:\x00" {
				t.Errorf("unsubscribe answers %q", got)
			}
		})
	}
}

// ProtobufClient sends and receives frames of protobuf.
type ProtobufClient struct {
	t    *testing.T
	Conn *websocket.Conn
	key  *strings.Replacer // substitutes the client's own key in outgoing frames
	rest []byte            // the unread part of the last frame
}

func DialProtobuf(t *testing.T, n *Node, key *strings.Replacer) *ProtobufClient {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", &websocket.DialOptions{Subprotocols: []string{"centrifuge-protobuf"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	return &ProtobufClient{t: t, Conn: conn, key: key}
}

func (c *ProtobufClient) Send(frames ...string) {
	c.t.Helper()
	for _, frame := range frames {
		if err := c.Conn.Write(c.t.Context(), websocket.MessageBinary, []byte(c.key.Replace(frame))); err != nil {
			c.t.Fatal(err)
		}
	}
}

// Next returns the next message without its length prefix.
func (c *ProtobufClient) Next() string {
	c.t.Helper()
	for len(c.rest) == 0 {
		var err error
		if _, c.rest, err = c.Conn.Read(c.t.Context()); err != nil {
			c.t.Fatal(err)
		}
	}
	message, size := protowire.ConsumeBytes(c.rest)
	if size < 0 {
		c.t.Fatalf("%q is not a message behind its length", c.rest)
	}
	c.rest = c.rest[size:]
	return string(message)
}
