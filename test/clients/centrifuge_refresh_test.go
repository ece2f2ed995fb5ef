package clients

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// After a refresh, the client has the server-side subscriptions and the rights of the new token.
func TestCentrifugeRefreshReplacesChannels(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory", "--jwt.hmac-secret", testkit.JWTSecret, "--rules", "team=subscribe:token publish:token")
	c := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, "team-all", "team-red")))
	c.Ask("subscribe", `{"channel":"own"}`)

	c.Send(c.Command("refresh", `{"token":%q}`, testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, "team-all", "team-blue")))
	if r := c.Next(); r.Push.Channel != "team-red" || r.Push.Unsubscribe == nil || r.Push.Unsubscribe.Code != 2000 {
		t.Fatalf("got %+v, want the end of team-red", r)
	}
	if r := c.Next(); r.Push.Channel != "team-blue" || r.Push.Subscribe == nil || r.Push.Subscribe.Offset == 0 {
		t.Fatalf("got %+v, want a subscription to team-blue", r)
	}
	if r := c.Next(); r.ID != c.LastID || r.Error.Code != 0 {
		t.Fatalf("got %+v, want the answer to refresh", r)
	}
	n.Push("team-red", "0", "")
	for _, key := range []string{"team-blue", "team-all", "own"} {
		n.Push(key, "1", "")
		c.ExpectPush(key, "1")
	}
	if r := c.Ask("publish", `{"channel":"team-red","data":1}`); r.Error.Code != testkit.CentrifugeNotPermitted {
		t.Errorf("publishing to team-red: %+v, want the error %d", r, testkit.CentrifugeNotPermitted)
	}
}

// If a refreshed token lists other server-side subscriptions, the SDKs switch to them without
// reconnecting.
func TestCentrifugeSDKsFollowRefreshedChannels(t *testing.T) {
	forEachCentrifugeSDK(t, []string{"--jwt.hmac-secret", testkit.JWTSecret}, func(t *testing.T, n *testkit.Node, kind testkit.CentrifugeSDK) {
		old, next := "$old-"+kind.Name, "$next-"+kind.Name
		c := kind.Start(t)
		c.Do(testkit.CentrifugeRequest{
			Do: "connect", URL: n.Public[0], Token: testkit.SignCentrifuge(t, testkit.JWTSecret, "", 2*shortLifetime, old),
			Tokens: []string{testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, next)},
		})
		c.Next("unsubscribed", old)
		c.Next("subscribed", next)
		n.Push(next, "1", "")
		c.ExpectMessages(next, "1")
		if connected := c.EventsOf("connected", ""); len(connected) != 1 {
			t.Errorf("connected %d times, want once", len(connected))
		}
	})
}

// If the claim "subs" of a connection token has data for a channel, the client receives that data
// when it connects.
func TestCentrifugeSubsHaveData(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory", "--jwt.hmac-secret", testkit.JWTSecret)
	claims := signer.MapClaims{"sub": "42", "subs": map[string]any{"room": map[string]any{"data": map[string]int{"unread": 3}}}}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	c := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, token))
	if got, want := string(c.Connected.Connect.Subs["room"].Data), `{"unread":3}`; got != want {
		t.Errorf("the subscription has the data %q, want %s", got, want)
	}
}

// A reload ends the subscriptions that the new rules do not allow, and keeps the others.
func TestCentrifugeNewRulesEndSubscriptions(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte(`rules = ["a=subscribe:users", "b=subscribe:users"]`))
	n := testkit.StartNode(t, "--store=memory", "--jwt.hmac-secret", testkit.JWTSecret, "--config", file)
	c := testkit.ConnectWire(t, n, fmt.Sprintf(`{"token":%q}`, testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, "a-by-token")))
	c.Ask("subscribe", `{"channel":"a"}`)
	c.Ask("subscribe", `{"channel":"b"}`)

	testkit.WriteFile(t, file, []byte(`rules = ["a=subscribe:nobody", "b=subscribe:users"]`))
	n.Reload(`msg="configuration reloaded"`)
	if r := c.Next(); r.Push.Channel != "a" || r.Push.Unsubscribe == nil {
		t.Fatalf("got %+v, want the end of the subscription to a", r)
	}
	n.Push("a", "0", "")
	for _, key := range []string{"a-by-token", "b"} {
		n.Push(key, "1", "")
		c.ExpectPush(key, "1")
	}
	if r := c.Ask("subscribe", `{"channel":"a"}`); r.Error.Code != testkit.CentrifugeNotPermitted {
		t.Errorf("subscribing again: %+v, want the error %d", r, testkit.CentrifugeNotPermitted)
	}
}
