package apps

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// A connection without a user is not found by a ban, so it must not keep a user's subscriptions.
func TestRedisClientCannotKeepSubscriptionsWithoutItsUser(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags("--namespace", `[{"prefix":"users:","subscribe":"users"}]`)...)
	redis := n.DialPublic()
	redis.Send(testkit.EncodeCommand("HELLO", "3") + testkit.EncodeCommand("AUTH", signUserJWT(t, "42")) +
		testkit.EncodeCommand("SUBSCRIBE", "users:1") + testkit.EncodeCommand("AUTH", signUserJWT(t, "")) + testkit.EncodeCommand("PING"))
	// The second AUTH ends the connection, so the subscription is the last reply.
	redis.ExpectMatchAndEnd(`subscribe\r\n\$7\r\nusers:1\r\n:1\r\n$`)
}

func TestTokenForKeyNamesItsUserToPublishHookOnlyForThatKey(t *testing.T) {
	t.Parallel()
	users := make(chan string, 2)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var asked struct{ User string }
		json.NewDecoder(r.Body).Decode(&asked)
		users <- asked.User
		fmt.Fprint(w, `{"result":{}}`)
	}))
	t.Cleanup(backend.Close)
	n := testkit.StartNode(t, userNodeFlags("--namespace", `[{"prefix":"room:","subscribe":"token","publish":"backend"}]`,
		"--hooks.publish", backend.URL, "--hooks.timeout", "1m")...)
	sdk := testkit.ConnectRawCentrifuge(t, n, "")
	sdk.Ask("subscribe", fmt.Sprintf(`{"channel":"room:1","token":%q}`, n.RegisterToken("room:1", `{"user":"42"}`)))
	for _, want := range []struct{ key, user string }{{"room:2", ""}, {"room:1", "42"}} {
		code := sdk.Ask("publish", fmt.Sprintf(`{"channel":%q,"data":1}`, want.key))
		if len(users) == 0 {
			t.Fatalf("the hook was not asked about %s, and the client got the code %d", want.key, code)
		}
		if got := <-users; got != want.user {
			t.Errorf("the hook gets the user %q for %s, want %q", got, want.key, want.user)
		}
	}
}

func TestLinkCannotPublishWithCookies(t *testing.T) {
	t.Parallel()
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"result":{"user":%q}}`, strings.TrimPrefix(r.Header.Get("Cookie"), "user="))
	}))
	t.Cleanup(backend.Close)
	n := testkit.StartNode(t, userNodeFlags("--namespace", `[{"prefix":"room:","subscribe":"users","publish":"users"}]`,
		"--hooks.connect", backend.URL, "--hooks.timeout", "1m")...)
	for command, want := range map[string]string{
		`"subscribe":{"channel":"room:1"}`:        `"subscribe":{`,
		`"publish":{"channel":"room:1","data":1}`: `"code":103`,
	} {
		commands := `{"id":1,"connect":{}}` + "\n" + `{"id":2,` + command + "}"
		stream := testkit.OpenStream(t, n.Public[0], "/connection/sse?cf_connect="+url.QueryEscape(commands), "Cookie", "user=42")
		answer := ""
		for !strings.Contains(answer, `"id":2`) {
			answer = stream.Line()
		}
		if !strings.Contains(answer, want) {
			t.Errorf("the answer to %s is %s, want %s", command, answer, want)
		}
	}
}
