package access

import (
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"testing"
	"time"

	"github.com/coder/websocket"
	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestRulesOfKeys(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const all = "subscribe publish history"
	for _, tt := range []struct {
		rights                   string // the rights that the rule for the key grants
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
				n := testkit.StartNode(t, "--store=memory", "--auth", auth, "--jwt.hmac-secret", testkit.JWTSecret, "--rules", "k="+tt.rights)
				if got := testkit.ConnectRawCentrifuge(t, n, "").AllowedCommands("k", ""); got != tt.anybody {
					t.Errorf("without tokens: %q, want %q", got, tt.anybody)
				}
				if got := testkit.ConnectRawCentrifuge(t, n, issueJWT(t, "--user", "42")).AllowedCommands("k", ""); got != tt.user {
					t.Errorf("as a user: %q, want %q", got, tt.user)
				}
				if got := testkit.ConnectRawCentrifuge(t, n, "").AllowedCommands("k", issueJWT(t, "k")); got != tt.withToken {
					t.Errorf("with a token of the key: %q, want %q", got, tt.withToken)
				}
			})
		}
	}
}

// A subscription token is valid only for the user that it names, whatever its other claims are.
func TestSubscriptionTokenIsBoundToUser(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory", "--auth=token", "--jwt.hmac-secret", testkit.JWTSecret)
	c := testkit.ConnectRawCentrifuge(t, n, issueJWT(t, "--user", "42"))
	for key, claims := range map[string]signer.MapClaims{
		"a": {"sub": "43", "channel": "a"},
		"b": {"sub": "43", "channel": "b", "exp": fmt.Sprint(time.Now().Add(time.Hour).Unix())},
		"c": {"channel": "c"},
		"d": {"sub": "42", "channel": "other"},
	} {
		token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
		if err != nil {
			t.Fatal(err)
		}
		if code := c.Ask("subscribe", `{"channel":"`+key+`","token":"`+token+`"}`); code != testkit.CentrifugeNotPermitted {
			t.Errorf("user 42 with the token %v: code %d, want %d", claims, code, testkit.CentrifugeNotPermitted)
		}
	}
}

// After SIGHUP, the new access rules also apply to the next commands of clients that are already
// connected.
func TestRulesAreReloaded(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte(`rules = ["k=subscribe:everybody"]`))
	n := testkit.StartNode(t, "--store=memory", "--config", file)
	c := testkit.ConnectRawCentrifuge(t, n, "")
	if got, want := c.AllowedCommands("k", ""), "subscribe history"; got != want {
		t.Errorf("before: %q, want %q", got, want)
	}
	testkit.WriteFile(t, file, []byte(`rules = ["k=subscribe:nobody publish:everybody"]`))
	n.Reload(`msg="configuration reloaded"`)
	if code := c.Ask("publish", `{"channel":"k","data":1}`); code != 0 {
		t.Errorf("after, publish answers with the error %d", code)
	}
	if got, want := testkit.ConnectRawCentrifuge(t, n, "").AllowedCommands("k", ""), "publish"; got != want {
		t.Errorf("after: %q, want %q", got, want)
	}
}

// A web site cannot use a browser on this machine to read a local node with auth = none.
func TestCentrifugeRejectsForeignOrigins(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory")
	const connect = `{"connect":{},"id":1}`
	site := []string{"Origin", "https://site.example"}
	for _, tt := range []struct{ method, path, body string }{
		{"GET", "/connection/sse?cf_connect=" + url.QueryEscape(connect), ""},
		{"POST", "/connection/http_stream", connect},
	} {
		if a := testkit.DoHTTP(t, tt.method, n.PublicURL(tt.path), tt.body, site...); a.Status != http.StatusForbidden {
			t.Errorf("%s: %d %s, want 403", tt.path, a.Status, a.Body)
		}
	}
	_, response, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", &websocket.DialOptions{HTTPHeader: http.Header{"Origin": site[1:]}})
	if err == nil || response == nil || response.StatusCode != http.StatusForbidden {
		t.Errorf("a WebSocket: %v, want 403", err)
	}
}
