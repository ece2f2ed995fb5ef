package access

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/coder/websocket"
	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// claims holds the claims of a JWT.
type claims = signer.MapClaims

func sign(t *testing.T, c claims) string { return signWithSecret(t, testkit.JWTSecret, c) }

// startWithConfig starts a node that has testkit.JWTSecret and the given settings. The function
// "reload" replaces these settings.
func startWithConfig(t *testing.T, settings string) (n *testkit.Node, reload func(settings string)) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	write := func(settings string) {
		testkit.WriteFile(t, file, fmt.Appendf(nil, "auth = \"token\"\njwt.hmac_secret = %q\n%s", testkit.JWTSecret, settings))
	}
	write(settings)
	n = testkit.StartNode(t, "--config", file)
	return n, func(settings string) {
		write(settings)
		n.Reload("reloaded")
	}
}

// strictClient is a Centrifuge client that returns each reply as text.
type strictClient struct {
	t         *testing.T
	conn      *websocket.Conn
	lastID    int
	unread    []string
	pushes    []string // the pushes that arrived while the client waited for a reply
	connected string   // the reply to connect
}

func connectStrict(t *testing.T, n *testkit.Node, token string) *strictClient {
	t.Helper()
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseNow() })
	c := &strictClient{t: t, conn: conn}
	c.connected = c.ask("connect", `{"token":%q}`, token)
	return c
}

// connectAs connects as user, which may be empty.
func connectAs(t *testing.T, n *testkit.Node, user string) *strictClient {
	t.Helper()
	c := connectStrict(t, n, sign(t, claims{"sub": user}))
	if got := outcome(c.connected); got != "ok" {
		t.Fatalf("connecting as %q: %s", user, c.connected)
	}
	return c
}

// next returns the next reply or push, or "closed CODE".
func (c *strictClient) next() string {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), testkit.WaitTimeout)
	defer cancel()
	for len(c.unread) == 0 {
		_, frame, err := c.conn.Read(ctx)
		if ctx.Err() != nil {
			c.t.Fatal("the node has sent nothing")
		} else if err != nil {
			return fmt.Sprint("closed ", int(websocket.CloseStatus(err)))
		}
		c.unread = strings.Split(strings.TrimSpace(string(frame)), "\n")
	}
	line := c.unread[0]
	c.unread = c.unread[1:]
	return line
}

// ask sends a command, and returns its reply or "closed CODE".
func (c *strictClient) ask(command, format string, args ...any) string {
	c.t.Helper()
	c.lastID++
	if err := c.conn.Write(c.t.Context(), websocket.MessageText, fmt.Appendf(nil, `{"id":%d,%q:%s}`, c.lastID, command, fmt.Sprintf(format, args...))); err != nil {
		c.t.Fatal(err)
	}
	for {
		line := c.next()
		if strings.HasPrefix(line, "closed") || strings.HasPrefix(line, fmt.Sprintf(`{"id":%d,`, c.lastID)) {
			return line
		}
		c.pushes = append(c.pushes, line)
	}
}

// expectPush checks that the next push contains text.
func (c *strictClient) expectPush(text string) {
	c.t.Helper()
	for {
		if len(c.pushes) == 0 {
			c.pushes = append(c.pushes, c.next())
		}
		line := c.pushes[0]
		c.pushes = c.pushes[1:]
		if line != "{}" { // Skip pings.
			expectContains(c.t, "the next push", line, text)
			return
		}
	}
}

// try sends the commands for key in order, and returns their outcomes, such as "ok 103".
func (c *strictClient) try(key string, commands ...string) string {
	c.t.Helper()
	var all []string
	for _, command := range commands {
		all = append(all, outcome(c.ask(command, `{"channel":%q,"data":1}`, key)))
	}
	return strings.Join(all, " ")
}

// outcome returns "ok", the code of the error in reply, or "closed CODE".
func outcome(reply string) string {
	var parsed struct{ Error *struct{ Code int } }
	switch {
	case json.Unmarshal([]byte(reply), &parsed) != nil:
		return reply
	case parsed.Error != nil:
		return fmt.Sprint(parsed.Error.Code)
	}
	return "ok"
}

func expectOutcome(t *testing.T, action, got, want string) {
	t.Helper()
	got = outcome(got)
	if got != want {
		t.Errorf("%s: got %s, want %s", action, got, want)
	}
}

func expectContains(t *testing.T, subject, got string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("%s is %s, want %s in it", subject, got, want)
		}
	}
}

// callAPI calls a method of Centrifugo's server API for key, and returns the response.
func callAPI(t *testing.T, n *testkit.Node, method, key string) string {
	t.Helper()
	return testkit.DoHTTP(t, "POST", n.AdminURL("/api/"+method), fmt.Sprintf(`{"channel":%q,"user":"42","data":1}`, key)).Body
}

// startBackend serves hooks with the function "answer", which gets the path and the channel of each
// request. It returns the URL of the backend.
func startBackend(t *testing.T, answer func(path, channel string) string) string {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Channel string }
		if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
			t.Errorf("the request to %s: %v", r.URL.Path, err)
		}
		fmt.Fprint(w, answer(r.URL.Path, request.Channel))
	}))
	t.Cleanup(backend.Close)
	return backend.URL
}
