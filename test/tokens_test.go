package test

import (
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tokenConns are connections opened with one token.
type tokenConns struct {
	resp []*rawConn
	web  []*wsConn
}

func (n *node) openTokenConns(key, token string) (c tokenConns) {
	n.t.Helper()
	for range 2 {
		c.resp = append(c.resp, n.subscribe(key, token, "1"))
		c.web = append(c.web, n.subscribeWS(key, "&ver=1&token="+url.QueryEscape(token)))
	}
	return c
}

// expectOpen checks that every connection receives the message want.
func (c tokenConns) expectOpen(t *testing.T, want string) {
	t.Helper()
	for _, p := range c.resp {
		if m := p.next(); string(m.Msg) != want {
			t.Errorf("got %s, want %s", m.Msg, want)
		}
	}
	for _, p := range c.web {
		if m := p.next(); string(m.Msg) != want {
			t.Errorf("got %s over WebSocket, want %s", m.Msg, want)
		}
	}
}

func (c tokenConns) expectClosed() {
	for i := range c.resp {
		c.resp[i].expectEnd("")
		c.web[i].expectClose(1008)
	}
}

// revokeTokens revokes the token in body, or all tokens of key.
func (n *node) revokeTokens(key, body, want string) {
	n.t.Helper()
	if a := doHTTP(n.t, "DELETE", n.adminURL("/v1/keys/"+key+"/tokens"), body); a.status != http.StatusOK || a.body != want {
		n.t.Errorf("revoke %s of %s: %d %s, want %s", body, key, a.status, a.body, want)
	}
}

// expectTokenRejected subscribes with token over RESP and over WebSocket, and expects the error
// reply want.
func (n *node) expectTokenRejected(key, token, want string) {
	n.t.Helper()
	p := dial(n.t, n.public[0])
	p.send(encodeCommand("sub", key, "60", token))
	p.expectEnd(want)
	web := n.upgrade(key, "&token="+url.QueryEscape(token))
	web.expectText(want)
	web.expectClose(1008)
}

// A key can have several tokens. Revoking one closes exactly the connections that were opened with
// it.
func TestSeveralTokens(t *testing.T) {
	forEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *node) {
		n.expectTokenRejected("k", "any", "-a\r\n")
		phone, tablet := n.registerToken("k", ""), n.registerToken("k", `{"lifetime":3600}`)
		if phone == tablet {
			t.Fatal("the same token was minted twice")
		}
		chosen := n.registerToken("k", `{"token":"chosen & ž"}`)
		// The same text is a separate token for another key.
		n.registerToken("other", `{"token":"chosen & ž"}`)
		byPhone, byTablet, byChosen, other := n.openTokenConns("k", phone), n.openTokenConns("k", tablet), n.openTokenConns("k", chosen), n.openTokenConns("other", chosen)
		n.expectTokenRejected("k", phone[1:], "-a\r\n")

		n.revokeTokens("k", `{"token":"`+phone+`"}`, `{"closed":4,"revoked":1}`)
		byPhone.expectClosed()
		n.push("k", "1", "?expire=0")
		byTablet.expectOpen(t, "1")
		byChosen.expectOpen(t, "1")
		n.expectTokenRejected("k", phone, "-a\r\n")
		n.revokeTokens("k", `{"token":"`+phone+`"}`, `{"closed":0,"revoked":0}`)

		n.revokeTokens("k", "", `{"closed":8,"revoked":2}`)
		byTablet.expectClosed()
		byChosen.expectClosed()
		n.expectTokenRejected("k", chosen, "-a\r\n")
		n.push("other", "2", "?expire=0")
		other.expectOpen(t, "2")
	})
}

// Tokens and revocations survive a restart, and no token is stored on disk in plain text.
func TestTokensOnDisk(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--auth", "token")
	kept, gone := n.registerToken("k", ""), n.registerToken("k", "")
	n.revokeTokens("k", `{"token":"`+gone+`"}`, `{"closed":0,"revoked":1}`)
	for range 2 {
		n = n.restart("--auth", "token")
		n.openTokenConns("k", kept)
		n.expectTokenRejected("k", gone, "-a\r\n")
		n.expectTokenRejected("other", kept, "-a\r\n")
	}
	if err := n.stop(); err != nil {
		t.Errorf("ended with %v", err)
	}
	err := filepath.WalkDir(filepath.Join(n.dir, "data"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		if strings.Contains(string(data), kept) || strings.Contains(string(data), gone) {
			t.Errorf("a token stands in %s", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

// No token appears in the node's log, metrics or /stat, even after errors and at the debug level.
func TestTokensAreNotRevealed(t *testing.T) {
	t.Parallel()
	const secret, wrong, apiKey = "token-that-is-secret", "wrong-but-perhaps-mistyped", "secret-of-a-backend"
	n := startNode(t, "--auth", "token", "--log-level", "debug", "--api-keys", "backend:"+apiKey)
	n.registerToken("k", `{"token":"`+secret+`"}`)
	conns := n.openTokenConns("k", secret)
	n.expectTokenRejected("k", wrong, "-a\r\n")
	for _, token := range []string{secret, wrong} {
		for _, path := range []string{"/1/msg/get?k=k&m=0&token=", "/msg/get?key=k&mid=0&token=", "/1/msg/get?k=%00&m=0&token=", "/sub?key=k&heartbeat=60&token=", "/none?token="} {
			doHTTP(t, "GET", n.publicURL(path+token), "")
		}
		doHTTP(t, "POST", n.adminURL("/v1/keys/k/tokens?token="+token), `{"tokens":"`+token+`"}`)
		doHTTP(t, "POST", n.adminURL("/v1/keys/k/tokens"), `{"token":"`+token+`","lifetime":0}`)
	}
	doHTTP(t, "GET", n.adminURL("/v1/keys/k"), "", "Authorization", "Bearer "+apiKey)
	doHTTP(t, "GET", n.adminURL("/v1/keys/k"), "", "X-API-Key", wrong)
	p := dial(t, n.public[0])
	p.send(encodeCommand("sub", "k", "60", secret, "1", "x", wrong))
	p.expectEnd("-p\r\n")
	n.revokeTokens("k", `{"token":"`+secret+`"}`, `{"closed":4,"revoked":1}`)
	conns.expectClosed()
	notified := map[string]string{
		"/stat?type=config": doHTTP(t, "GET", n.opsURL("/stat?type=config"), "").body,
		"/metrics":          doHTTP(t, "GET", n.opsURL("/metrics"), "").body,
		"cmdline of /stat":  doHTTP(t, "GET", n.opsURL("/stat?type=server"), "").body,
	}
	if err := n.stop(); err != nil {
		t.Errorf("ended with %v", err)
	}
	notified["the log"] = n.stderr.String()
	for _, text := range []string{secret, wrong, apiKey} {
		for where, what := range notified {
			if strings.Contains(what, text) {
				t.Errorf("%s stands in %s:\n%s", text, where, what)
			}
		}
	}
	if !strings.Contains(notified["the log"], "level=DEBUG") || !strings.Contains(notified["/stat?type=config"], "backend:***") {
		t.Errorf("nothing was told at all:\n%s\n%s", notified["the log"], notified["/stat?type=config"])
	}
}

// Reading the history needs the same token as subscribing, unless legacy_history is "open".
func TestTokensGuardHistory(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--auth", "token")
	token := n.registerToken("k", "")
	n.push("k", "1", "?expire=60")
	n.push("none", "1", "?expire=60")
	for _, tt := range []struct{ path, want string }{
		{"/1/msg/get?k=k&m=0", `{"ret":65534}`},
		{"/1/msg/get?k=k&m=0&token=", `{"ret":65534}`},
		{"/1/msg/get?k=k&m=0&token=wrong", `{"ret":65534}`},
		{"/1/msg/get?k=none&m=0&token=" + token, `{"ret":65534}`},
		{"/1/msg/get?k=k&m=0&cb=f", `f({"ret":65534})`},
		{"/msg/get?key=k&mid=0", `{"msg":"ok","ret":65534}`},
	} {
		if a := doHTTP(t, "GET", n.publicURL(tt.path), ""); a.body != tt.want {
			t.Errorf("%s answers %s, want %s", tt.path, a.body, tt.want)
		}
	}
	for _, path := range []string{"/1/msg/get?k=k&m=0&token=", "/msg/get?key=k&mid=0&token="} {
		if a := doHTTP(t, "GET", n.publicURL(path+token), ""); !strings.Contains(a.body, `"msgs"`) {
			t.Errorf("%s with a good token answers %s", path, a.body)
		}
	}
	n = n.restart("--auth", "token", "--legacy-history", "open")
	if a := doHTTP(t, "GET", n.publicURL("/1/msg/get?k=none&m=0"), ""); !strings.Contains(a.body, `"msgs"`) {
		t.Errorf("with legacy_history = open: %s", a.body)
	}
	n = n.restart()
	a := doHTTP(t, "POST", n.adminURL("/v1/keys/k/tokens"), "")
	if a.status != http.StatusConflict || !strings.Contains(a.body, "auth = token") {
		t.Errorf("with auth = none a token is registered: %d %s, want 409 and what to set", a.status, a.body)
	}
}

// Clients that can set headers can keep their token out of the URL, which proxies log. A token in
// the URL takes precedence, so an Authorization header that is meant for a proxy does no harm.
func TestTokenInAHeader(t *testing.T) {
	forEachEngine(t, []string{"--auth", "token"}, func(t *testing.T, n *node) {
		token := n.registerToken("k", "")
		n.push("k", "1", "?expire=60")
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
			n.withT(t).upgrade("k", tt.query, header).expectText(want)
			second := dial(t, n.public[0])
			second.expectPlainRequest()
			second.send(wsHandshake("k", tt.query, header))
			second.readUpgrade().expectText(want)
			if a := doHTTP(t, "GET", n.publicURL("/1/msg/get?k=k&m=0"+tt.query), "", "Authorization", tt.header); strings.Contains(a.body, `"msgs"`) != tt.good {
				t.Errorf("/1/msg/get?…%s with %q answers %s, want messages: %v", tt.query, header, a.body, tt.good)
			}
		}
	})
}
