package apps

import (
	"testing"

	"gopush/internal/testkit"
)

func TestPersonalKeysAreClosedOnEveryProtocol(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{
		{"--auth", "none", "--legacy-history", "open"},
		{"--auth", "token"},
		{"--namespace", `[{"prefix":"","subscribe":"everybody"}]`, "--rules-ignore-markers"},
	} {
		n := testkit.StartNode(t, append(userNodeFlags("--personal-key-prefix", "personal:#"), flags...)...)
		user := signUserJWT(t, "42")
		expectAccess(n, "personal:#42", "", false)
		expectAccess(n, "personal:#", "", false)
		expectAccess(n, "personal:#42", user, true)
		expectAccess(n, "personal:#42", n.RegisterToken("personal:%2342", ""), true)
		expectAccess(n, "personal:#7,42#x", signUserJWT(t, "7,42#x"), true)
		c := testkit.ConnectWire(t, n, `{"token":"`+user+`"}`)
		for _, key := range []string{"personal:#7", "personal:#7,42", "personal:#7#42"} {
			expectAccess(n, key, user, false)
			if got := c.Ask("subscribe", `{"channel":%q}`, key); got.Error.Code != testkit.CentrifugeNotPermitted {
				t.Errorf("with %q, a Centrifuge client of user 42 subscribes to %s: %+v", flags, key, got)
			}
		}
	}
}
