package access

import (
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A key can have several tokens. Revoking a token closes exactly the connections that were opened
// with that token.
func TestSeveralTokens(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *testkit.Node) {
		n.ExpectTokenRejected("k", "any", "-a\r\n")
		phone, tablet := n.RegisterToken("k", ""), n.RegisterToken("k", `{"lifetime":3600}`)
		if phone == tablet {
			t.Fatal("the same token was issued twice")
		}
		chosen := n.RegisterToken("k", `{"token":"chosen & ž"}`)
		// Registering the same text for another key creates an independent token.
		n.RegisterToken("other", `{"token":"chosen & ž"}`)
		byPhone, byTablet, byChosen, other := n.OpenTokenConns("k", phone), n.OpenTokenConns("k", tablet), n.OpenTokenConns("k", chosen), n.OpenTokenConns("other", chosen)
		n.ExpectTokenRejected("k", phone[1:], "-a\r\n")

		n.RevokeTokens("k", `{"token":"`+phone+`"}`, `{"closed":4,"revoked":1}`)
		byPhone.ExpectClosed()
		n.Push("k", "1", "?expire=0")
		byTablet.ExpectOpen(t, "1")
		byChosen.ExpectOpen(t, "1")
		n.ExpectTokenRejected("k", phone, "-a\r\n")
		n.RevokeTokens("k", `{"token":"`+phone+`"}`, `{"closed":0,"revoked":0}`)

		n.RevokeTokens("k", "", `{"closed":8,"revoked":2}`)
		byTablet.ExpectClosed()
		byChosen.ExpectClosed()
		n.ExpectTokenRejected("k", chosen, "-a\r\n")
		n.Push("other", "2", "?expire=0")
		other.ExpectOpen(t, "2")
	})
}

// Tokens and revocations survive a restart, and no token is stored on disk in plain text.
func TestTokensOnDisk(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token")
	kept, gone := n.RegisterToken("k", ""), n.RegisterToken("k", "")
	n.RevokeTokens("k", `{"token":"`+gone+`"}`, `{"closed":0,"revoked":1}`)
	for range 2 {
		n = n.Restart("--auth", "token")
		n.OpenTokenConns("k", kept)
		n.ExpectTokenRejected("k", gone, "-a\r\n")
		n.ExpectTokenRejected("other", kept, "-a\r\n")
	}
	if err := n.Stop(); err != nil {
		t.Errorf("ended with %v", err)
	}
	err := filepath.WalkDir(filepath.Join(n.Dir, "data"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		if strings.Contains(string(data), kept) || strings.Contains(string(data), gone) {
			t.Errorf("a token appears in %s", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// No token appears in the node's log, metrics or /stat, even after errors and at the debug level.
func TestTokensAreNotRevealed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const secret, wrong, apiKey = "token-that-is-secret", "wrong-but-perhaps-mistyped", "secret-of-a-backend"
	n := testkit.StartNode(t, "--auth", "token", "--log-level", "debug", "--api-keys", "backend:"+apiKey)
	n.RegisterToken("k", `{"token":"`+secret+`"}`)
	conns := n.OpenTokenConns("k", secret)
	n.ExpectTokenRejected("k", wrong, "-a\r\n")
	for _, token := range []string{secret, wrong} {
		for _, path := range []string{"/1/msg/get?k=k&m=0&token=", "/msg/get?key=k&mid=0&token=", "/1/msg/get?k=%00&m=0&token=", "/sub?key=k&heartbeat=60&token=", "/none?token="} {
			testkit.DoHTTP(t, "GET", n.PublicURL(path+token), "")
		}
		testkit.DoHTTP(t, "POST", n.AdminURL("/v1/keys/k/tokens?token="+token), `{"tokens":"`+token+`"}`)
		testkit.DoHTTP(t, "POST", n.AdminURL("/v1/keys/k/tokens"), `{"token":"`+token+`","lifetime":0}`)
	}
	testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), "", "Authorization", "Bearer "+apiKey)
	testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), "", "X-API-Key", wrong)
	p := testkit.Dial(t, n.Public[0])
	p.Send(testkit.EncodeCommand("sub", "k", "60", secret, "1", "x", wrong))
	p.ExpectEnd("-p\r\n")
	n.RevokeTokens("k", `{"token":"`+secret+`"}`, `{"closed":4,"revoked":1}`)
	conns.ExpectClosed()
	outputs := map[string]string{
		"/stat?type=config": testkit.DoHTTP(t, "GET", n.OpsURL("/stat?type=config"), "").Body,
		"/metrics":          testkit.DoHTTP(t, "GET", n.OpsURL("/metrics"), "").Body,
		"cmdline of /stat":  testkit.DoHTTP(t, "GET", n.OpsURL("/stat?type=server"), "").Body,
	}
	if err := n.Stop(); err != nil {
		t.Errorf("ended with %v", err)
	}
	outputs["the log"] = n.Stderr.String()
	for _, text := range []string{secret, wrong, apiKey} {
		for where, what := range outputs {
			if strings.Contains(what, text) {
				t.Errorf("%s appears in %s:\n%s", text, where, what)
			}
		}
	}
	if !strings.Contains(outputs["the log"], "level=DEBUG") || !strings.Contains(outputs["/stat?type=config"], "backend:***") {
		t.Errorf("the log or the configuration lacks the expected output:\n%s\n%s", outputs["the log"], outputs["/stat?type=config"])
	}
}

// Reading the history needs the same token as subscribing, unless legacy_history is "open".
func TestTokensGuardHistory(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token")
	token := n.RegisterToken("k", "")
	n.Push("k", "1", "?expire=60")
	n.Push("none", "1", "?expire=60")
	for _, tt := range []struct{ path, want string }{
		{"/1/msg/get?k=k&m=0", `{"ret":65534}`},
		{"/1/msg/get?k=k&m=0&token=", `{"ret":65534}`},
		{"/1/msg/get?k=k&m=0&token=wrong", `{"ret":65534}`},
		{"/1/msg/get?k=none&m=0&token=" + token, `{"ret":65534}`},
		{"/1/msg/get?k=k&m=0&cb=f", `f({"ret":65534})`},
		{"/msg/get?key=k&mid=0", `{"msg":"ok","ret":65534}`},
	} {
		if a := testkit.DoHTTP(t, "GET", n.PublicURL(tt.path), ""); a.Body != tt.want {
			t.Errorf("%s answers %s, want %s", tt.path, a.Body, tt.want)
		}
	}
	for _, path := range []string{"/1/msg/get?k=k&m=0&token=", "/msg/get?key=k&mid=0&token="} {
		if a := testkit.DoHTTP(t, "GET", n.PublicURL(path+token), ""); !strings.Contains(a.Body, `"msgs"`) {
			t.Errorf("%s with a good token answers %s", path, a.Body)
		}
	}
	n = n.Restart("--auth", "token", "--legacy-history", "open")
	if a := testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?k=none&m=0"), ""); !strings.Contains(a.Body, `"msgs"`) {
		t.Errorf("with legacy_history = open: %s", a.Body)
	}
	n = n.Restart("--auth", "none")
	a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/keys/k/tokens"), "")
	if a.Status != http.StatusConflict || !strings.Contains(a.Body, "--auth token") {
		t.Errorf("with auth = none a token is registered: %d %s, want 409 and what to set", a.Status, a.Body)
	}
}

// Clients that can set headers can keep their token out of the URL, which proxies log. A token in
// the URL takes precedence, so an Authorization header that is meant for a proxy does no harm.
func TestTokenInAHeader(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *testkit.Node) {
		token := n.RegisterToken("k", "")
		n.Push("k", "1", "?expire=60")
		for _, tt := range []struct {
			query, header string
			good          bool
		}{
			{"", "Bearer " + token, true},
			{"", "bearer  " + token + " ", true},
			{"&token=", "Bearer " + token, true},
			{"&token=" + token, "Bearer another", true},
			{"&token=another", "Bearer " + token, false},
			{"", "Bearer another", false},
			{"", "Bearer", false},
			{"", "Basic " + token, false},
			{"", token, false},
		} {
			header := "Authorization: " + tt.header
			want := "-a\r\n"
			if tt.good {
				want = "+h\r\n"
			}
			n.WithT(t).Upgrade("k", tt.query, header).ExpectText(want)
			second := testkit.Dial(t, n.Public[0])
			second.ExpectPlainRequest()
			second.Send(testkit.WSHandshake("k", tt.query, header))
			second.ReadUpgrade().ExpectText(want)
			if a := testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?k=k&m=0"+tt.query), "", "Authorization", tt.header); strings.Contains(a.Body, `"msgs"`) != tt.good {
				t.Errorf("/1/msg/get?…%s with %q answers %s, want messages: %v", tt.query, header, a.Body, tt.good)
			}
		}
	})
}
