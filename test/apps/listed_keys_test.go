package apps

import (
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestListedKeyStaysOpenAfterReload(t *testing.T) {
	forEachTerminal(t, func(t *testing.T, connect connectTerminal) {
		const settings = "auth = 'token'\n[[namespace]]\nprefix = 'room:'\nsubscribe = "
		file := filepath.Join(t.TempDir(), "gopush.toml")
		testkit.WriteFile(t, file, []byte(settings+"'users'\n"))
		n := testkit.StartNode(t, userNodeFlags("--config", file)...)
		token := sdkToken(t, `{"sub":"7","channels":["berlin","room:1"]}`)
		listed := []terminal{connect(n, "berlin", token), connect(n, "room:1", token)}
		unlisted := connect(n, "room:2", token)
		n.ExpectTokenRejected("paris", token, "-a\r\n")
		if got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/sub?key=berlin&key=paris&token="+token), ""); got.Status != 403 {
			t.Errorf("a request with a key that is not listed gets %d, want 403", got.Status)
		}

		testkit.WriteFile(t, file, []byte(settings+"'token'\n"))
		n.Reload("reloaded")
		unlisted.expect("-a\r\n")
		for _, c := range listed {
			c.acknowledge("0")
		}
	})
}

func TestListedKeyResumesOnlyLikeServerSideSubscription(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags("--namespace", `[
		{"prefix":"always:","subscribe":"token","resume":"always"},
		{"prefix":"requested:","subscribe":"token","resume":"requested"}]`)...)
	token := sdkToken(t, `{"sub":"7","subs":{
		"always:1":{}, "requested:1":{}, "always:2":{"override":{"force_recovery":{"value":false}}}}}`)

	for key, want := range map[string]string{"always:1": "+h\r\n", "always:2": "-a\r\n", "requested:1": "-a\r\n"} {
		n.Subscribe(key, token)
		c := n.DialPublic()
		c.Send(testkit.EncodeCommand("sub", key, "60", token, "1", "0"))
		c.Expect(want)
	}
}

// A connection token is also tried as a subscription token, which must not hide the real cause.
func TestRefusalOfConnectionTokenNamesItsCause(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags("--auth", "token", "--subscription-jwt.hmac-secret", "other-"+testkit.JWTSecret)...)
	for claims, want := range map[string]string{
		`{"sub":"7","channels":["paris"]}`:                   "does not list this key",
		`{"sub":"7","channels":["berlin"],"nbf":4000000000}`: "not valid yet",
	} {
		got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/ack/berlin?token="+sdkToken(t, claims)), "")
		if got.Status != 403 || !strings.Contains(got.Body, want) {
			t.Errorf("the token %s gets %d %s, want 403 with %q", claims, got.Status, got.Body, want)
		}
	}
}
