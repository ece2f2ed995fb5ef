package testkit

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/coder/websocket"
)

// WireClient speaks the Centrifuge protocol in JSON and shows a test every reply and push. It reads
// only when the test asks for the next one. Like the Python SDK, it accepts frames of up to 1 MiB.
type WireClient struct {
	T         *testing.T
	Conn      *websocket.Conn
	LastID    int
	unread    []string  // the lines of the last frame that Next has not read yet
	Connected WireReply // the response to connect
}

// WireReply is a reply or a push of the Centrifuge protocol.
type WireReply struct {
	ID    int
	Error struct {
		Code      int
		Message   string
		Temporary bool
	}
	Connect struct {
		Subs map[string]WireResult
		TTL  int
	}
	Subscribe WireResult
	History   WireResult
	Push      struct {
		Channel     string
		Pub         *WirePublication
		Subscribe   *WireResult
		Unsubscribe *struct{ Code int }
	}

	IsClosed  bool // the connection ended before a reply arrived
	CloseCode int  // with IsClosed: the code of the close frame, or -1
}

// WireResult is the result of a subscribe or history command.
type WireResult struct {
	Offset       int64
	Epoch        string
	Recovered    bool
	Gap          bool
	TTL          int
	Publications []WirePublication
	Data         json.RawMessage
}

// WirePublication is a message and its ID.
type WirePublication struct {
	Data   json.RawMessage
	Offset int64
}

// ConnectWire opens a connection to n and sends the command "connect" with the given JSON
// parameters.
func ConnectWire(t *testing.T, n *Node, parameters string) *WireClient {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	conn.SetReadLimit(1 << 20)
	c := &WireClient{T: t, Conn: conn}
	c.Connected = c.Ask("connect", "%s", parameters)
	return c
}

// Command formats a command as a line of JSON with the next command ID. It does not send the line.
func (c *WireClient) Command(name, format string, args ...any) string {
	c.LastID++
	return fmt.Sprintf("{\"id\":%d,%q:%s}\n", c.LastID, name, fmt.Sprintf(format, args...))
}

// Send sends one text frame.
func (c *WireClient) Send(frame string) {
	c.T.Helper()
	if err := c.Conn.Write(c.T.Context(), websocket.MessageText, []byte(frame)); err != nil {
		c.T.Fatal(err)
	}
}

// Ask sends a command and returns its answer, which must come next.
func (c *WireClient) Ask(name, format string, args ...any) WireReply {
	c.T.Helper()
	c.Send(c.Command(name, format, args...))
	r := c.Next()
	if r.ID != c.LastID {
		c.T.Fatalf("%s: got %+v, want the answer with the ID %d", name, r, c.LastID)
	}
	return r
}

// Next returns the next reply or push. It answers any pings that arrive first.
func (c *WireClient) Next() (r WireReply) {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), WaitTimeout)
	defer cancel()
	for {
		if len(c.unread) == 0 {
			_, frame, err := c.Conn.Read(ctx)
			if ctx.Err() != nil || err != nil && strings.Contains(err.Error(), "read limited") {
				c.T.Fatalf("reading the next frame: %v", err)
			} else if err != nil {
				return WireReply{IsClosed: true, CloseCode: int(websocket.CloseStatus(err))}
			}
			c.unread = strings.Split(strings.TrimSpace(string(frame)), "\n")
		}
		line := c.unread[0]
		c.unread = c.unread[1:]
		if line == "{}" {
			// Answer the ping. If this write fails, the next read fails too and reports it.
			_ = c.Conn.Write(ctx, websocket.MessageText, []byte("{}"))
			continue
		}
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			c.T.Fatalf("%.200q: %v", line, err)
		}
		return r
	}
}

// ExpectPush checks that a message of key with this data comes next.
func (c *WireClient) ExpectPush(key, data string) {
	c.T.Helper()
	if r := c.Next(); r.Push.Pub == nil || r.Push.Channel != key || string(r.Push.Pub.Data) != data {
		c.T.Fatalf("got %+v, want the message %.50s of %q", r, data, key)
	}
}

// ProtobufClient sends and receives frames of protobuf.
type ProtobufClient struct {
	t    *testing.T
	Conn *websocket.Conn
	key  *strings.Replacer // substitutes the client's own key in outgoing frames
	rest []byte            // the unread part of the last frame
}

// DialProtobuf opens a Centrifuge connection that uses protobuf. The client passes every frame that
// it sends through the given replacer, which inserts the client's own key.
func DialProtobuf(t *testing.T, n *Node, key *strings.Replacer) *ProtobufClient {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", &websocket.DialOptions{Subprotocols: []string{"centrifuge-protobuf"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	return &ProtobufClient{t: t, Conn: conn, key: key}
}

// Send sends each string as a binary frame.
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
		c.t.Fatalf("%q is not a length-prefixed message", c.rest)
	}
	c.rest = c.rest[size:]
	return string(message)
}
