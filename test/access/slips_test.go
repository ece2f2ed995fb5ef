package access

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestStatusNamesPendingSettingsAndPublicSecrets(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n, reload := startWithConfig(t, "")
	for _, step := range [][2]string{
		{"max_patterns = 7", "restart_needed note"},
		{"max_patterns = 7\nconsole = 'off'", "settings: console, max_patterns. Until then, it allows access"},
		{"allow_short_secrets = true\nhooks.secret = '{env.HOOK_SECRET}'", "the secret is public"},
	} {
		reload(step[0])
		testkit.Eventually(t, "the status has "+step[1], func() bool { return strings.Contains(fmt.Sprint(n.Status().Problems), step[1]) })
	}
	reload("")
	n.ExpectProblems()
}

func TestHeadersOfProxiesAloneAndInPairs(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const secret = "0123456789abcdef0123456789abcdef"
	n := testkit.StartNode(t, "--store=memory", "--public-api", "--public-without-auth", "--api-keys=web:"+secret, "--trusted-proxies=127.0.0.1/32")
	headers := []string{
		"X-Forwarded-For: 203.0.113.7", "X-Forwarded-For: 203.0.113.7:4711, 198.51.100.2", "X-Forwarded-For: 127.0.0.1",
		`Forwarded: for="203.0.113.7";proto=https`, `Forwarded: for="[2001:db8::1]:80"`, "Forwarded: for=_hidden", "Forwarded: proto=https",
		"X-Real-IP: 203.0.113.8", "CF-Connecting-IP: 203.0.113.9", "X-Envoy-External-Address: 203.0.113.10",
		"X-Forwarded-Proto: https", "X-Forwarded-Host: app.example.com", "Via: 1.1 google",
	}
	requests := []struct {
		addr, method, path, header string
		want                       int
	}{
		{n.Public[0], "GET", "/v1/sub/k", "Accept: */*", http.StatusOK},
		{n.Public[0], "GET", "/connection/websocket", "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==", http.StatusSwitchingProtocols},
		{n.Public[0], "POST", "/backend/v1/push/other", "Content-Length: 0\r\nX-API-Key: " + secret, http.StatusOK},
		{n.Admin[0], "GET", "/v1/me", "X-API-Key: " + secret, http.StatusOK},
		{n.Admin[0], "POST", "/v1/push/other", "Content-Length: 0", http.StatusUnauthorized},
	}
	for i, first := range headers {
		for _, second := range append([]string{"User-Agent: alone"}, headers[i+1:]...) {
			for _, r := range requests {
				conn := testkit.Dial(t, r.addr)
				if got := conn.RequestHeaders(r.method, r.path, first, second, r.header).StatusCode; got != r.want {
					t.Errorf("%s %s with %q and %q gets %d, want %d", r.method, r.path, first, second, got, r.want)
				}
				conn.Close()
			}
		}
	}
	n.ExpectProblems("proxy_headers_differ")
	if got := fmt.Sprint(n.Status().Problems); !strings.Contains(got, "proxy_headers_differ note") {
		t.Errorf("without limits for addresses, the problems are %s, want only a note", got)
	}
}

// A proxy that compresses may hold back the headers until the body begins. Other clients must find
// a message in the first line, as in "curl | head -n 1".
func TestJSONLinesBeginWithKeepAliveOnlyIfNeeded(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--public-without-auth")
	for _, tt := range []struct {
		header, encoding string
		wantsKeepAlive   bool
	}{
		{"X-Forwarded-For", "gzip, br", true},
		{"Via", "zstd", true},
		{"X-Forwarded-For", "identity", false},
		{"X-Unrelated", "gzip", false},
	} {
		s := testkit.OpenStream(t, n.Public[0], "/v1/sub/k", tt.header, "203.0.113.7", "Accept-Encoding", tt.encoding)
		n.Push("k", "1", "")
		if !s.Lines.Scan() || (s.Lines.Text() == "") != tt.wantsKeepAlive {
			t.Errorf("%+v: the first line is %q", tt, s.Lines.Text())
		}
	}
}

func TestOutageShowsTheStoreOnlyToBackends(t *testing.T) {
	t.Parallel()
	db := server.StartPostgres(t)
	n := testkit.StartNode(t, append(testkit.HTTP2Flags(t), "--store=postgres", "--postgres.url", db.URL(), "--cluster.session-timeout=10m",
		"--auth=token", "--jwt.hmac-secret", testkit.JWTSecret,
		"--namespace", `[{"prefix":"","subscribe":"users","history":"users","presence":"users","publish":"users","stream_stop":true}]`)...)
	db.Stop()
	testkit.Eventually(t, "a backend learns which database fails", func() bool {
		return strings.Contains(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k/messages"), "").Body, db.Address())
	})
	user := testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)
	clients := map[*contract.Client]string{}
	for _, p := range contract.Paths() {
		if p.UsesWebPush || p.UsesPhone || p.Protocol == contract.Pusher {
			continue
		}
		for _, credential := range []contract.Credential{{Kind: contract.UserJWT, UserToken: user}, {Kind: contract.RegisteredToken, KeyToken: "undefined"}} {
			c := p.NewClient(t, p.AddrOf(n), fmt.Sprint("k", len(clients)), credential)
			c.Send()
			clients[c] = p.Name
		}
	}
	for c, name := range clients {
		c.Answer()
		if c.Has(db.Address()) || c.Has("PostgreSQL") {
			t.Errorf("%s shows the database: %s", name, c)
		}
	}
	for _, path := range []string{"/1/msg/get?k=k&m=0&t=x", "/v1/inbox/k", "/v1/stream/k?offset=-1", "/v1/presence/k", "/readyz"} {
		if got := fmt.Sprint(testkit.DoHTTP(t, "GET", n.PublicURL(path), "", "Authorization", "Bearer undefined")); strings.Contains(got, db.Address()) {
			t.Errorf("%s shows the database: %s", path, got)
		}
	}
}

func TestShellsAndNodeReadTheBackendVariables(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "node")
	testenv.Program(t, "bash")
	dir := t.TempDir()
	testkit.RunCommand(t, "", "init", "--dir", dir)

	for _, script := range []string{
		`node --env-file backend.env -p 'Object.entries(process.env).map((pair) => pair.join("=")).join("\n")'`,
		"set -a; . ./backend.env; env", "export $(cat backend.env); env", "env $(cat backend.env) env",
	} {
		shell := exec.Command("bash", "-c", script)
		shell.Dir = dir
		output := "\n" + testkit.RunToEnd(t, shell)
		for _, name := range []string{"GOPUSH_URL", "GOPUSH_API_KEY", "GOPUSH_JWT_HMAC_SECRET"} {
			if !strings.Contains(output, "\n"+name+"=") {
				t.Errorf("%s loses %s", script, name)
			}
		}
	}
}
