package testkit

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

// RawCentrifugeClient is a minimal Centrifuge client. It sends raw commands and reads only the
// reply to each.
type RawCentrifugeClient struct {
	t    *testing.T
	conn *websocket.Conn
	id   int
}

// ConnectRawCentrifuge connects with a connection token, or without one if token is "".
func ConnectRawCentrifuge(t *testing.T, n *Node, token string) *RawCentrifugeClient {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	c := &RawCentrifugeClient{t: t, conn: conn}
	if code := c.Ask("connect", `{"token":"`+token+`"}`); code != 0 {
		t.Fatalf("connect answers with the error %d", code)
	}
	return c
}

// Ask sends a command and returns the error code of its reply, or 0 for success.
func (c *RawCentrifugeClient) Ask(command, parameters string) (code int) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), WaitTimeout)
	defer cancel()
	c.id++
	if err := c.conn.Write(ctx, websocket.MessageText, fmt.Appendf(nil, `{"id":%d,%q:%s}`, c.id, command, parameters)); err != nil {
		c.t.Fatal(err)
	}
	for {
		_, frame, err := c.conn.Read(ctx)
		if err != nil {
			c.t.Fatalf("%s %s: %v", command, parameters, err)
		}
		for line := range strings.Lines(string(frame)) {
			var reply struct {
				ID    int
				Error struct{ Code int }
			}
			if err := json.Unmarshal([]byte(line), &reply); err != nil {
				c.t.Fatalf("%s %s: %q: %v", command, parameters, line, err)
			}
			if reply.ID == c.id {
				return reply.Error.Code
			}
		}
	}
}

// AllowedCommands tries to subscribe to key with token, to publish, and to read the history. It
// returns the commands that succeeded, such as "subscribe publish history".
func (c *RawCentrifugeClient) AllowedCommands(key, token string) string {
	c.t.Helper()
	var all []string
	for _, try := range []struct{ command, parameters string }{
		{"subscribe", `{"channel":"` + key + `","token":"` + token + `"}`},
		{"publish", `{"channel":"` + key + `","data":1}`},
		{"history", `{"channel":"` + key + `"}`},
	} {
		switch code := c.Ask(try.command, try.parameters); code {
		case 0:
			all = append(all, try.command)
		case CentrifugeNotPermitted:
		default:
			c.t.Errorf("%s %s answers with the error %d", try.command, try.parameters, code)
		}
	}
	return strings.Join(all, " ")
}

// ExpectPush waits for a frame from the server that contains text. It also returns if the
// connection fails with an error that contains text.
func (c *RawCentrifugeClient) ExpectPush(text string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), WaitTimeout)
	defer cancel()
	for {
		_, frame, err := c.conn.Read(ctx)
		if got := fmt.Sprint(string(frame), err); strings.Contains(got, text) {
			return
		} else if err != nil {
			c.t.Fatalf("got %s, want %s", got, text)
		}
	}
}

// CentrifugeConnectReply connects as a Centrifuge client from this machine with the given
// connection token, and returns the reply.
func (n *Node) CentrifugeConnectReply(token string) (answer string) {
	n.T.Helper()
	conn, _, err := websocket.Dial(n.T.Context(), "ws://"+n.Public[0]+"/connection/websocket", nil)
	if err != nil {
		n.T.Fatal(err)
	}
	defer conn.CloseNow()
	command, _ := json.Marshal(map[string]any{"id": 1, "connect": map[string]string{"token": token}})
	if err := conn.Write(n.T.Context(), websocket.MessageText, command); err != nil {
		n.T.Fatal(err)
	}
	_, text, err := conn.Read(n.T.Context())
	if err != nil {
		return err.Error()
	}
	return string(text)
}
