package test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

// wireClient speaks the Centrifuge protocol in JSON and shows a test every reply and push. It reads
// only when the test asks for the next one. Like the Python SDK, it accepts frames of up to 1 MiB.
type wireClient struct {
	t         *testing.T
	conn      *websocket.Conn
	lastID    int
	unread    []string  // lines of the last frame
	connected wireReply // the answer to connect
}

type wireReply struct {
	ID        int
	Error     struct{ Code int }
	Connect   struct{ Subs map[string]wireResult }
	Subscribe wireResult
	History   wireResult
	Push      struct {
		Channel     string
		Pub         *wirePublication
		Subscribe   *wireResult
		Unsubscribe *struct{ Code int }
	}

	isClosed bool // the connection has ended instead
}

type wireResult struct {
	Offset       int64
	Recovered    bool
	Publications []wirePublication
	Data         json.RawMessage
}

type wirePublication struct {
	Data   json.RawMessage
	Offset int64
}

// connectWire connects with the given parameters of the command connect.
func connectWire(t *testing.T, n *node, parameters string) *wireClient {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.public[0]+"/connection/websocket", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	conn.SetReadLimit(1 << 20)
	c := &wireClient{t: t, conn: conn}
	c.connected = c.ask("connect", "%s", parameters)
	return c
}

// command returns the next command as a line.
func (c *wireClient) command(name, format string, args ...any) string {
	c.lastID++
	return fmt.Sprintf("{\"id\":%d,%q:%s}\n", c.lastID, name, fmt.Sprintf(format, args...))
}

func (c *wireClient) send(frame string) {
	c.t.Helper()
	if err := c.conn.Write(c.t.Context(), websocket.MessageText, []byte(frame)); err != nil {
		c.t.Fatal(err)
	}
}

// ask sends a command and returns its answer, which must come next.
func (c *wireClient) ask(name, format string, args ...any) wireReply {
	c.t.Helper()
	c.send(c.command(name, format, args...))
	r := c.next()
	if r.ID != c.lastID {
		c.t.Fatalf("%s: got %+v, want the answer with the ID %d", name, r, c.lastID)
	}
	return r
}

// next returns the next reply or push, and answers the pings before it.
func (c *wireClient) next() (r wireReply) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waitTimeout)
	defer cancel()
	for {
		if len(c.unread) == 0 {
			_, frame, err := c.conn.Read(ctx)
			if ctx.Err() != nil || err != nil && strings.Contains(err.Error(), "read limited") {
				c.t.Fatalf("reading the next frame: %v", err)
			} else if err != nil {
				return wireReply{isClosed: true}
			}
			c.unread = strings.Split(strings.TrimSpace(string(frame)), "\n")
		}
		line := c.unread[0]
		if c.unread = c.unread[1:]; line == "{}" {
			// The next read notices a failure.
			_ = c.conn.Write(ctx, websocket.MessageText, []byte("{}"))
			continue
		}
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			c.t.Fatalf("%.200q: %v", line, err)
		}
		return r
	}
}

// expectPush checks that a message of key with this data comes next.
func (c *wireClient) expectPush(key, data string) {
	c.t.Helper()
	if r := c.next(); r.Push.Pub == nil || r.Push.Channel != key || string(r.Push.Pub.Data) != data {
		c.t.Fatalf("got %+v, want the message %.50s of %q", r, data, key)
	}
}
