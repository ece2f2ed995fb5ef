package test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	signer "github.com/golang-jwt/jwt/v5"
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

func TestRulesOfKeys(t *testing.T) {
	t.Parallel()
	const all = "subscribe publish history"
	for _, tt := range []struct {
		rights                   string // of the rule
		anybody, user, withToken string
	}{
		{"subscribe:nobody publish:nobody history:nobody", "", "", ""},
		{"subscribe:token publish:token history:token", "", "", all},
		{"subscribe:users publish:users history:users", "", all, ""},
		{"subscribe:everybody publish:everybody history:everybody", all, all, all},
		{"subscribe:everybody publish:token history:token", "subscribe", "subscribe", all},
		{"subscribe:everybody publish:users history:nobody", "subscribe", "subscribe publish", "subscribe"},
		{"subscribe:nobody publish:everybody history:everybody", "publish history", "publish history", "publish history"},
	} {
		for _, auth := range []string{"none", "token"} {
			t.Run(auth+", "+tt.rights, func(t *testing.T) {
				t.Parallel()
				n := StartNode(t, "--store=memory", "--auth", auth, "--jwt.hmac-secret", JWTSecret, "--rules", "k="+tt.rights)
				if got := ConnectRawCentrifuge(t, n, "").AllowedCommands("k", ""); got != tt.anybody {
					t.Errorf("without tokens: %q, want %q", got, tt.anybody)
				}
				if got := ConnectRawCentrifuge(t, n, issueJWT(t, "--user", "42")).AllowedCommands("k", ""); got != tt.user {
					t.Errorf("as a user: %q, want %q", got, tt.user)
				}
				if got := ConnectRawCentrifuge(t, n, "").AllowedCommands("k", issueJWT(t, "k")); got != tt.withToken {
					t.Errorf("with a token of the key: %q, want %q", got, tt.withToken)
				}
			})
		}
	}
}

// A subscription token is valid only for the user that it names, whatever its other claims are.
func TestSubscriptionTokenIsBoundToUser(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--store=memory", "--auth=token", "--jwt.hmac-secret", JWTSecret)
	c := ConnectRawCentrifuge(t, n, issueJWT(t, "--user", "42"))
	for key, claims := range map[string]signer.MapClaims{
		"a": {"sub": "43", "channel": "a"},
		"b": {"sub": "43", "channel": "b", "exp": fmt.Sprint(time.Now().Add(time.Hour).Unix())},
		"c": {"channel": "c"},
		"d": {"sub": "42", "channel": "other"},
	} {
		token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(JWTSecret))
		if err != nil {
			t.Fatal(err)
		}
		if code := c.Ask("subscribe", `{"channel":"`+key+`","token":"`+token+`"}`); code != CentrifugeNotPermitted {
			t.Errorf("user 42 with the token %v: code %d, want %d", claims, code, CentrifugeNotPermitted)
		}
	}
}

// SIGHUP applies new rules to what connected clients do next.
func TestRulesAreReloaded(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	WriteFile(t, file, []byte(`rules = ["k=subscribe:everybody"]`))
	n := StartNode(t, "--store=memory", "--config", file)
	c := ConnectRawCentrifuge(t, n, "")
	if got, want := c.AllowedCommands("k", ""), "subscribe history"; got != want {
		t.Errorf("before: %q, want %q", got, want)
	}
	WriteFile(t, file, []byte(`rules = ["k=subscribe:nobody publish:everybody"]`))
	n.Reload(`msg="configuration reloaded"`)
	if code := c.Ask("publish", `{"channel":"k","data":1}`); code != 0 {
		t.Errorf("after, publish answers with the error %d", code)
	}
	if got, want := ConnectRawCentrifuge(t, n, "").AllowedCommands("k", ""), "publish"; got != want {
		t.Errorf("after: %q, want %q", got, want)
	}
}

// A web site cannot use a browser on this machine to read a local node with auth = none.
func TestCentrifugeRejectsForeignOrigins(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--store=memory")
	const connect = `{"connect":{},"id":1}`
	site := []string{"Origin", "https://site.example"}
	for _, tt := range []struct{ method, path, body string }{
		{"GET", "/connection/sse?cf_connect=" + url.QueryEscape(connect), ""},
		{"POST", "/connection/http_stream", connect},
	} {
		if a := DoHTTP(t, tt.method, n.PublicURL(tt.path), tt.body, site...); a.Status != http.StatusForbidden {
			t.Errorf("%s: %d %s, want 403", tt.path, a.Status, a.Body)
		}
	}
	_, response, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", &websocket.DialOptions{HTTPHeader: http.Header{"Origin": site[1:]}})
	if err == nil || response == nil || response.StatusCode != http.StatusForbidden {
		t.Errorf("a WebSocket: %v, want 403", err)
	}
}
