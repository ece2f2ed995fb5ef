package pusher

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
)

const (
	appKey    = "app-key"
	appSecret = "a long secret of the app"
	appPrefix = "pusher:1:"
)

// appConfig returns a configuration file with the app 1, followed by the given lines.
func appConfig(lines ...string) string {
	return fmt.Sprintf("[[pusher]]\nid = \"1\"\nkey = %q\nsecret = %q\n%s\n", appKey, appSecret, strings.Join(lines, "\n"))
}

// configFlags writes a configuration file, and returns the flags of a node that uses it.
func configFlags(t *testing.T, config string) []string {
	name := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, name, []byte(config))
	return []string{"--config", name, "--store-timeout", testkit.WaitTimeout.String(), "--first-packet-timeout", testkit.WaitTimeout.String()}
}

// startApp starts a node with the result of appConfig.
func startApp(t *testing.T, lines ...string) *testkit.Node {
	t.Helper()
	return testkit.StartNode(t, configFlags(t, appConfig(lines...))...)
}

func signText(secret, text string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

// push sends the event "e" to a channel through gopush's own API.
func push(n *testkit.Node, channel string, data ...string) {
	n.T.Helper()
	for _, d := range data {
		body := mustJSON(map[string]any{"channel": appPrefix + channel, "data": json.RawMessage(d), "tags": map[string]string{"event": "e"}})
		if got := testkit.DoHTTP(n.T, "POST", n.AdminURL("/api/publish"), body); got.Status != http.StatusOK || strings.Contains(got.Body, "error") {
			n.T.Fatalf("push to %s: %d %s", channel, got.Status, got.Body)
		}
	}
}

// callUserRoute calls a route below /v1/users/ for one of the app's users.
func callUserRoute(n *testkit.Node, method, id, suffix string) string {
	n.T.Helper()
	got := testkit.DoHTTP(n.T, method, n.AdminURL("/v1/users/"+url.PathEscape(appPrefix+id)+suffix), "")
	if got.Status != http.StatusOK {
		n.T.Fatalf("%s of the user %s%s: %d %s", method, id, suffix, got.Status, got.Body)
	}
	return got.Body
}

func mustJSON(value any) string {
	text, _ := json.Marshal(value) // The tests pass only strings, maps and valid JSON.
	return string(text)
}

// frame is an event from the server.
type frame struct {
	Event, Channel, ID string
	UserID             string `json:"user_id"`
	Data               string `json:"-"` // the content of the string; for an error, the JSON of the object
}

// client is a connection that reads one frame at a time. It is stricter than pusher-js: each frame
// must be one object, whose data is a string unless it is an error.
type client struct {
	t        *testing.T
	conn     *websocket.Conn
	socketID string
	secret   string
	isMute   bool // next does not answer pusher:ping
}

func dial(t *testing.T, n *testkit.Node, target string) *client {
	t.Helper()
	conn, _, err := websocket.Dial(testkit.TimeoutContext(t), "ws://"+n.Public[0]+target, nil)
	if err != nil {
		t.Fatal(err)
	}
	conn.SetReadLimit(-1)
	t.Cleanup(func() { _ = conn.CloseNow() })
	return &client{t: t, conn: conn, secret: appSecret}
}

// connect connects to the app 1. The prefix is the option wsPath of pusher-js.
func connect(t *testing.T, n *testkit.Node, prefix string) *client {
	t.Helper()
	c := dial(t, n, prefix+"/app/"+appKey+"?protocol=7&client=js")
	var data struct {
		SocketID string `json:"socket_id"`
		Timeout  int    `json:"activity_timeout"`
	}
	f := c.next()
	if err := json.Unmarshal([]byte(f.Data), &data); err != nil || f.Event != "pusher:connection_established" || data.Timeout == 0 {
		t.Fatalf("the first frame is %+v", f)
	}
	c.socketID = data.SocketID
	return c
}

func (c *client) write(text string) {
	c.t.Helper()
	if err := c.conn.Write(testkit.TimeoutContext(c.t), websocket.MessageText, []byte(text)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) send(event string, data any) {
	c.t.Helper()
	c.write(mustJSON(map[string]any{"event": event, "data": data}))
}

func (c *client) readMessage() ([]byte, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), testkit.WaitTimeout)
	defer cancel()
	_, text, err := c.conn.Read(ctx)
	return text, err
}

// read returns the next frame, even if it is a ping.
func (c *client) read() frame {
	c.t.Helper()
	text, err := c.readMessage()
	if err != nil {
		c.t.Fatalf("read a frame: %v", err)
	}
	var f struct {
		frame
		Raw json.RawMessage `json:"data"`
	}
	if err := json.Unmarshal(text, &f); err != nil {
		c.t.Fatalf("the frame %q is not one object: %v", text, err)
	}
	if f.Event == "pusher:error" && strings.HasPrefix(string(f.Raw), "{") {
		f.Data = string(f.Raw)
	} else if err := json.Unmarshal(f.Raw, &f.Data); err != nil || f.Event == "pusher:error" {
		c.t.Fatalf("the data of %s has the wrong type", text)
	}
	return f.frame
}

// next returns the next frame that is not a ping.
func (c *client) next() frame {
	c.t.Helper()
	for {
		switch f := c.read(); {
		case f.Event != "pusher:ping":
			return f
		case !c.isMute:
			c.send("pusher:pong", struct{}{})
		}
	}
}

func (c *client) expect(event, channel, data string) frame {
	c.t.Helper()
	f := c.next()
	if f.Event != event || f.Channel != channel || f.Data != data {
		c.t.Fatalf("got %+v, want %s on %q with %s", f, event, channel, data)
	}
	return f
}

// expectEvents expects the events that push has sent, and returns the last one.
func (c *client) expectEvents(channel string, data ...string) (last frame) {
	c.t.Helper()
	for _, d := range data {
		last = c.expect("e", channel, d)
	}
	return last
}

// expectError expects a pusher:error. The code is a number or "null".
func (c *client) expectError(code, text string) {
	c.t.Helper()
	if f := c.next(); f.Event != "pusher:error" || !strings.HasPrefix(f.Data, `{"code":`+code+",") || !strings.Contains(f.Data, text) {
		c.t.Fatalf("got %+v, want the error %s with %q", f, code, text)
	}
}

func (c *client) expectRefusal(channel, text string) {
	c.t.Helper()
	c.expectError("null", text)
	if strings.HasPrefix(channel, "private-encrypted-") { // Java would try to decrypt other data.
		c.expect("pusher:subscription_error", channel, "{}")
		return
	}
	if f := c.next(); f.Event != "pusher:subscription_error" || f.Channel != channel || !strings.Contains(f.Data, text) {
		c.t.Fatalf("got %+v, want a subscription_error on %q with %q", f, channel, text)
	}
}

// expectClose expects an error and a close frame with the given code.
func (c *client) expectClose(code int) {
	c.t.Helper()
	c.expectError(fmt.Sprint(code), "")
	if text, err := c.readMessage(); int(websocket.CloseStatus(err)) != code {
		c.t.Fatalf("got %q and %v, want the close code %d", text, err, code)
	}
}

// sync returns when the server has handled the client's frames. No event may arrive before that.
func (c *client) sync() {
	c.t.Helper()
	c.send("pusher:ping", struct{}{})
	c.expect("pusher:pong", "", "{}")
}

// request sends pusher:subscribe with a valid signature. The channel's data may be empty.
func (c *client) request(channel, channelData string) {
	c.t.Helper()
	data, signed := map[string]string{"channel": channel}, c.socketID+":"+channel
	if channelData != "" {
		data["channel_data"], signed = channelData, signed+":"+channelData
	}
	data["auth"] = appKey + ":" + signText(c.secret, signed)
	c.send("pusher:subscribe", data)
}

const succeeded = "pusher_internal:subscription_succeeded"

func (c *client) subscribe(channel string) frame {
	c.t.Helper()
	c.request(channel, "")
	return c.expect(succeeded, channel, "{}")
}

// join subscribes to a presence channel, and returns the JSON of the members' info by ID.
func (c *client) join(channel, channelData string) string {
	c.t.Helper()
	c.request(channel, channelData)
	var data struct {
		Presence struct {
			IDs   []string
			Hash  map[string]json.RawMessage
			Count int
		}
	}
	f := c.next()
	if p := &data.Presence; json.Unmarshal([]byte(f.Data), &data) != nil || f.Event != succeeded || len(p.IDs) != p.Count || len(p.Hash) != p.Count {
		c.t.Fatalf("got %+v, want the members of %s", f, channel)
	}
	return mustJSON(data.Presence.Hash)
}

func (c *client) requestSignIn(userData string) {
	c.t.Helper()
	c.send("pusher:signin", map[string]string{"auth": appKey + ":" + signText(c.secret, c.socketID+"::user::"+userData), "user_data": userData})
}

func (c *client) signIn(userData string) {
	c.t.Helper()
	c.requestSignIn(userData)
	c.expect("pusher:signin_success", "", `{"user_data":`+mustJSON(userData)+`}`)
}

// drop ends the connection without a close frame.
func (c *client) drop() { _ = c.conn.CloseNow() }
