package test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	signer "github.com/golang-jwt/jwt/v5"
)

// After a refresh, the client has the server-side subscriptions and the rights of the new token.
func TestCentrifugeRefreshReplacesChannels(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--store=memory", "--jwt.hmac-secret", jwtSecret, "--rules", "team=subscribe:token publish:token")
	c := connectWire(t, n, fmt.Sprintf(`{"token":%q}`, signCentrifuge(t, jwtSecret, "", time.Hour, "team-all", "team-red")))
	c.ask("subscribe", `{"channel":"own"}`)

	c.send(c.command("refresh", `{"token":%q}`, signCentrifuge(t, jwtSecret, "", time.Hour, "team-all", "team-blue")))
	if r := c.next(); r.Push.Channel != "team-red" || r.Push.Unsubscribe == nil || r.Push.Unsubscribe.Code != 2000 {
		t.Fatalf("got %+v, want the end of team-red", r)
	}
	if r := c.next(); r.Push.Channel != "team-blue" || r.Push.Subscribe == nil || r.Push.Subscribe.Offset == 0 {
		t.Fatalf("got %+v, want a subscription to team-blue", r)
	}
	if r := c.next(); r.ID != c.lastID || r.Error.Code != 0 {
		t.Fatalf("got %+v, want the answer to refresh", r)
	}
	n.push("team-red", "0", "")
	for _, key := range []string{"team-blue", "team-all", "own"} {
		n.push(key, "1", "")
		c.expectPush(key, "1")
	}
	if r := c.ask("publish", `{"channel":"team-red","data":1}`); r.Error.Code != centrifugeNotPermitted {
		t.Errorf("publishing to team-red: %+v, want the error %d", r, centrifugeNotPermitted)
	}
}

// The SDKs follow a refresh that changes the server-side subscriptions, without a reconnect.
func TestCentrifugeSDKsFollowRefreshedChannels(t *testing.T) {
	forEachCentrifugeSDK(t, []string{"--jwt.hmac-secret", jwtSecret}, func(t *testing.T, n *node, kind centrifugeSDK) {
		old, next := "$old-"+kind.name, "$next-"+kind.name
		c := kind.start(t)
		c.do(centrifugeRequest{
			Do: "connect", URL: n.public[0], Token: signCentrifuge(t, jwtSecret, "", 2*shortLifetime, old),
			Tokens: []string{signCentrifuge(t, jwtSecret, "", time.Hour, next)},
		})
		c.next("unsubscribed", old)
		c.next("subscribed", next)
		n.push(next, "1", "")
		c.expectMessages(next, "1")
		if connected := c.eventsOf("connected", ""); len(connected) != 1 {
			t.Errorf("connected %d times, want once", len(connected))
		}
	})
}

// The data of an entry of the claim subs reaches the client.
func TestCentrifugeSubsHaveData(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--store=memory", "--jwt.hmac-secret", jwtSecret)
	claims := signer.MapClaims{"sub": "42", "subs": map[string]any{"room": map[string]any{"data": map[string]int{"unread": 3}}}}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(jwtSecret))
	if err != nil {
		t.Fatal(err)
	}
	c := connectWire(t, n, fmt.Sprintf(`{"token":%q}`, token))
	if got, want := string(c.connected.Connect.Subs["room"].Data), `{"unread":3}`; got != want {
		t.Errorf("the subscription has the data %q, want %s", got, want)
	}
}

// A reload ends the subscriptions that the new rules do not allow, and keeps the others.
func TestCentrifugeNewRulesEndSubscriptions(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	writeFile(t, file, []byte(`rules = ["a=subscribe:users", "b=subscribe:users"]`))
	n := startNode(t, "--store=memory", "--jwt.hmac-secret", jwtSecret, "--config", file)
	c := connectWire(t, n, fmt.Sprintf(`{"token":%q}`, signCentrifuge(t, jwtSecret, "", time.Hour, "a-by-token")))
	c.ask("subscribe", `{"channel":"a"}`)
	c.ask("subscribe", `{"channel":"b"}`)

	writeFile(t, file, []byte(`rules = ["a=subscribe:nobody", "b=subscribe:users"]`))
	n.reload(`msg="configuration reloaded"`)
	if r := c.next(); r.Push.Channel != "a" || r.Push.Unsubscribe == nil {
		t.Fatalf("got %+v, want the end of the subscription to a", r)
	}
	n.push("a", "0", "")
	for _, key := range []string{"a-by-token", "b"} {
		n.push(key, "1", "")
		c.expectPush(key, "1")
	}
	if r := c.ask("subscribe", `{"channel":"a"}`); r.Error.Code != centrifugeNotPermitted {
		t.Errorf("subscribing again: %+v, want the error %d", r, centrifugeNotPermitted)
	}
}
