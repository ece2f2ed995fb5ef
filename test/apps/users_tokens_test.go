package apps

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

func TestRegisteredTokenOfUserCannotOutliveRevocation(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token", "--revocations-keep", "1h")
	url := n.AdminURL("/v1/keys/k/tokens")
	got := testkit.DoHTTP(t, "POST", url, `{"user":"42","lifetime":3601}`)
	if got.Status != http.StatusBadRequest || !strings.Contains(string(got.Body), "revocations_keep") {
		t.Errorf("a lifetime above revocations_keep: %d %s, want an error that names the setting", got.Status, got.Body)
	}
	n.RegisterToken("k", `{"user":"42","lifetime":3600}`)
	n.RegisterToken("k", `{"lifetime":3601}`)

	var token struct{ Expires time.Time }
	got = testkit.DoHTTP(t, "POST", url, `{"user":"42"}`)
	if err := json.Unmarshal([]byte(got.Body), &token); err != nil || token.Expires.IsZero() || time.Until(token.Expires) > time.Hour {
		t.Errorf("the default lifetime: %d %s, want a token that expires within an hour", got.Status, got.Body)
	}
	if stdout, stderr, _ := testkit.RunCommand(t, "", "token", "k", "--user", "42", "--admin", n.Admin[0]); stdout == "" {
		t.Errorf("gopush token with the default lifetime printed no token: %s", stderr)
	}
}

func TestRPCHookDoesNotGetTheUserOfATokenForOneKey(t *testing.T) {
	t.Parallel()
	backend := startSDKBackend(t, func(call sdkHookCall) string {
		return fmt.Sprintf(`{"error":{"code":1000,"message":"user=%s"}}`, call.User)
	})
	n := testkit.StartNode(t, append(backend.flags("rpc"), serverAPIFlags...)...)
	for user, connect := range map[string]string{"": "{}", "42": fmt.Sprintf(`{"token":%q}`, sdkToken(t, `{"sub":"42"}`))} {
		c := testkit.ConnectWire(t, n, connect)
		if got := c.Ask("subscribe", `{"channel":"room:1","token":%q}`, n.RegisterToken("room:1", `{"user":"42"}`)); got.Error.Code != 0 {
			t.Fatalf("subscribe: %+v", got)
		}
		if got := c.Ask("rpc", `{"data":1}`).Error.Message; got != "user="+user {
			t.Errorf("the rpc hook answered %q, want it to have got the user %q", got, user)
		}
	}
}
