package access

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A node refuses to start with unprotected listeners that other machines can reach, unless the
// operator allows that explicitly.
func TestUnprotectedListenersNeedOptIn(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, tt := range []struct {
		name, want string
		args       []string
	}{
		{"admin on all addresses", "api_keys: missing", []string{"--admin", "0.0.0.0:0"}},
		{"admin on all IPv6 addresses", "api_keys: missing", []string{"--admin", "[::]:0"}},
		{"admin by name", "api_keys: missing", []string{"--admin", "host.example:0"}},
		{"ops beside a loopback one", "api_keys: missing", []string{"--ops", "127.0.0.1:0", "--ops", ":0"}},
		{"trusted networks are no key", "api_keys: missing", []string{"--admin", ":0", "--trusted-networks", "10.0.0.0/8"}},
		{"public without auth", "public_without_auth: missing", []string{"--public", ":0"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			args := append([]string{"serve", "--store", "memory"}, tt.args...)
			if stdout, stderr, code := testkit.RunCommand(t, "", args...); code != 78 || !strings.Contains(stderr, tt.want) || stdout != "" {
				t.Errorf("gopush %v ended with %d and printed %s%s, want 78 and %q", args, code, stdout, stderr, tt.want)
			}
		})
	}
}

// On a listener that is not on loopback, every path needs an API key, except /livez and /readyz.
func TestAPIKeys(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--admin", "0.0.0.0:0", "--ops", "0.0.0.0:0", "--api-keys", "web:a-secret-of-web,ops:a-secret-of-ops")
	admin, ops := "http://"+testkit.LoopbackAddress(t, n.Admin[1]), "http://"+testkit.LoopbackAddress(t, n.Ops[1])
	credentials := []struct {
		name   string
		header []string
		status int
		code   string
	}{
		{"none", nil, 401, "api_key_missing"},
		{"the first", []string{"Authorization", "Bearer a-secret-of-web"}, 200, ""},
		{"the second", []string{"Authorization", "bearer a-secret-of-ops"}, 200, ""},
		{"another header", []string{"X-API-Key", "a-secret-of-ops"}, 200, ""},
		{"a wrong one", []string{"Authorization", "Bearer a-secret-of-web2"}, 401, "api_key_wrong"},
		{"half of one", []string{"X-API-Key", "a-secret"}, 401, "api_key_wrong"},
		{"its name", []string{"X-API-Key", "web"}, 401, "api_key_wrong"},
		{"with its name", []string{"X-API-Key", "web:a-secret-of-web"}, 401, "api_key_wrong"},
		{"another scheme", []string{"Authorization", "Basic a-secret-of-web"}, 401, "api_key_missing"},
	}
	paths := []struct{ method, url string }{
		{"POST", admin + "/v1/push/k?expire=0"},
		{"GET", admin + "/v1/keys/k"},
		{"GET", admin + "/v1/keys/k/messages"},
		{"DELETE", admin + "/v1/keys/k/messages"},
		{"DELETE", admin + "/v1/keys/k/connections"},
		{"POST", admin + "/1/admin/push/private?key=k&expire=0"},
		{"GET", ops + "/metrics"},
		{"GET", ops + "/stat?type=message"},
		{"GET", ops + "/loglevel"},
		{"GET", ops + "/debug/pprof/goroutine?debug=1"},
	}
	for _, c := range credentials {
		t.Run(c.name, func(t *testing.T) {
			for _, p := range paths {
				a := testkit.DoHTTP(t, p.method, p.url, "1", c.header...)
				if a.Status != c.status || !strings.Contains(a.Body, c.code) {
					t.Errorf("%s %s is answered %d %.200s, want %d %s", p.method, p.url, a.Status, a.Body, c.status, c.code)
				}
				if asks := a.Header.Get("WWW-Authenticate") != ""; asks != (c.status == 401) {
					t.Errorf("%s %s: WWW-Authenticate is %q with %d", p.method, p.url, a.Header.Get("WWW-Authenticate"), a.Status)
				}
			}
			for _, path := range []string{"/livez", "/readyz"} {
				if a := testkit.DoHTTP(t, "GET", ops+path, "", c.header...); a.Status != http.StatusOK {
					t.Errorf("%s is answered %d %s, want 200 without a key", path, a.Status, a.Body)
				}
			}
		})
	}
	// On loopback, a request needs no API key. If it sends an API key anyway, the node checks it.
	for status, header := range map[int][]string{200: nil, 401: {"X-API-Key", "wrong"}} {
		if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/k?expire=0"), "1", header...); a.Status != status {
			t.Errorf("with %v on loopback: %d %s, want %d", header, a.Status, a.Body, status)
		}
	}
}

// Backends of gopush-cluster cannot send an API key, so requests from a trusted network need none.
// This applies only to the gopush-cluster-compatible paths, and not to requests from web pages in
// that network.
func TestTrustedNetworks(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--admin", "0.0.0.0:0", "--api-keys", "web:a-secret-of-web", "--trusted-networks", "127.0.0.0/8")
	admin := "http://" + testkit.LoopbackAddress(t, n.Admin[1])
	for _, tt := range []struct {
		name, path string
		header     []string
		status     int
	}{
		{"a compatible path", "/1/admin/push/private?key=k&expire=0", nil, 200},
		{"an old path", "/admin/push?key=k&expire=0", nil, 200},
		{"a compatible path with a wrong key", "/1/admin/push/private?key=k&expire=0", []string{"X-API-Key", "wrong-secret"}, 401},
		{"a compatible path asked by a page", "/1/admin/push/private?key=k&expire=0", []string{"Origin", "https://evil.example"}, 403},
		{"a compatible path asked by a form", "/1/admin/push/private?key=k&expire=0", []string{"Sec-Fetch-Site", "cross-site"}, 403},
		{"a compatible path through a proxy that nobody trusts", "/1/admin/push/private?key=k&expire=0", []string{"X-Forwarded-For", "203.0.113.1"}, 401},
		{"another path", "/v1/push/k?expire=0", nil, 401},
	} {
		if a := testkit.DoHTTP(t, "POST", admin+tt.path, "1", tt.header...); a.Status != tt.status {
			t.Errorf("%s: %d %s, want %d", tt.name, a.Status, a.Body, tt.status)
		}
	}
	remote := testkit.StartNode(t, "--admin", "0.0.0.0:0", "--api-keys", "web:a-secret-of-web", "--trusted-networks", "203.0.113.0/24")
	if a := testkit.DoHTTP(t, "POST", "http://"+testkit.LoopbackAddress(t, remote.Admin[1])+"/admin/push?key=k&expire=0", "1", "X-Forwarded-For", "203.0.113.1"); a.Status != 401 {
		t.Errorf("from outside of the trusted network: %d %s, want 401", a.Status, a.Body)
	}
}

// Loopback admin and ops listeners reject requests that a web page could have sent, even from an
// origin that is allowed to subscribe.
func TestLoopbackListenersRefuseWebPages(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--allowed-hosts", "push.internal", "--admin-origins", "https://console.example",
		"--allowed-origins", "https://site.example,https://console.example", "--api-keys", "web:a-secret-of-web")
	for _, tt := range []struct {
		name, code string
		header     []string
	}{
		{"a program", "", nil},
		{"a program, by name", "", []string{"Host", "localhost:1234"}},
		{"a program, by IPv6", "", []string{"Host", "[::1]:1234"}},
		{"an allowed host", "", []string{"Host", "push.internal"}},
		{"a foreign host", "host", []string{"Host", "evil.example"}},
		{"a foreign host that begins with localhost", "host", []string{"Host", "localhost.evil.example"}},
		{"an address of the network", "host", []string{"Host", "192.168.1.1"}},
		{"a foreign origin", "origin", []string{"Origin", "https://evil.example"}},
		{"an opaque origin", "origin", []string{"Origin", "null"}},
		{"an origin that may subscribe", "origin", []string{"Origin", "https://site.example"}},
		{"an origin for admins", "", []string{"Origin", "https://console.example"}},
		{"its own origin", "", []string{"Origin", "http://SELF"}},
		{"a link or an image", "origin", []string{"Sec-Fetch-Site", "cross-site"}},
		{"an address that was typed", "", []string{"Sec-Fetch-Site", "none"}},
		{"a page that has a key", "", []string{"Origin", "https://evil.example", "Authorization", "Bearer a-secret-of-web"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, ask := range []struct{ addr, request string }{
				{n.Admin[0], "POST /v1/push/k?expire=0 HTTP/1.1\r\nContent-Length: 1\r\n"},
				{n.Admin[0], "POST /1/admin/push/private?key=k&expire=0 HTTP/1.1\r\nContent-Length: 1\r\n"},
				{n.Ops[0], "GET /metrics HTTP/1.1\r\nContent-Length: 1\r\n"},
			} {
				head := "Host: " + ask.addr + "\r\n"
				for i := 0; i+1 < len(tt.header); i += 2 {
					line := tt.header[i] + ": " + strings.Replace(tt.header[i+1], "SELF", ask.addr, 1) + "\r\n"
					if tt.header[i] == "Host" {
						head = ""
					}
					head += line
				}
				p := testkit.Dial(t, ask.addr)
				resp, body := p.RoundTrip(ask.request + head + "\r\n1")
				p.Close()
				if want := map[bool]int{true: 200, false: 403}[tt.code == ""]; resp.StatusCode != want || tt.code != "" && !strings.Contains(body, `"code":"`+tt.code+`"`) {
					t.Errorf("%.30s… is answered %s %.200s, want %d %s", ask.request, resp.Status, body, want, tt.code)
				}
			}
		})
	}
}
