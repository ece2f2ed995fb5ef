package test

import (
	"path/filepath"
	"strings"
	"testing"
)

// These are the secrets of the test's API keys, named after their rights.
const (
	readSecret  = "secret-of-grafana"
	pushSecret  = "secret-of-shop"
	adminSecret = "secret-of-ops"
)

// startNodeWithRights starts a node that has an API key of each kind and requires one even on
// loopback.
func startNodeWithRights(t *testing.T) *node {
	t.Helper()
	return startNode(t, "--api-keys-on-loopback", "--auth", "token", "--api-keys", "ops:"+adminSecret, "--api-keys-read", "grafana:"+readSecret, "--api-keys-push", "shop:"+pushSecret)
}

// An API key in api_keys_read sees no payloads and changes nothing. An API key in api_keys_push can
// only push. A rejection names the missing right.
func TestRightsOfAPIKeysOverHTTP(t *testing.T) {
	t.Parallel()
	n := startNodeWithRights(t)
	for _, tt := range []struct{ method, url, body, right string }{
		{"GET", n.adminURL("/v1/me"), "", ""},
		{"GET", n.adminURL("/v1/keys/k"), "", "read"},
		{"GET", n.adminURL("/v1/drain"), "", "read"},
		{"GET", n.adminURL("/v1/connections"), "", "read"},
		{"GET", n.adminURL("/v1/keys?prefix=k"), "", "read"},
		{"GET", n.adminURL("/v1/keys/k/groups"), "", "read"},
		{"GET", n.adminURL("/v1/audit"), "", "read"},
		{"GET", n.adminURL("/v1/status"), "", "read"},
		{"GET", n.adminURL("/v1/stats"), "", "read"},
		{"GET", n.opsURL("/metrics"), "", "read"},
		{"HEAD", n.opsURL("/readyz"), "", ""},
		{"GET", n.opsURL("/stat?type=config"), "", "read"},
		{"GET", n.opsURL("/loglevel"), "", "read"},
		{"POST", n.adminURL("/v1/push/k"), "1", "push"}, // An event loop serves this request.
		// net/http serves this larger one.
		{"POST", n.adminURL("/v1/push/k?expire=9"), strings.Repeat("1", 40_000), "push"},
		{"POST", n.adminURL("/v1/push"), `{"messages":[{"key":"k","payload":1}]}`, "push"},
		{"POST", n.adminURL("/1/admin/push/private?key=k&expire=9"), "1", "push"},
		{"POST", n.adminURL("/1/admin/push/mprivate?expire=9"), `{"m":"1","k":"k"}`, "push"},
		{"GET", n.adminURL("/v1/keys/k/messages"), "", "admin"},
		{"POST", n.adminURL("/v1/keys/k/tokens"), "", "admin"},
		{"DELETE", n.adminURL("/v1/keys/k/tokens"), "", "admin"},
		{"DELETE", n.adminURL("/v1/keys/k/connections"), "", "admin"},
		{"DELETE", n.adminURL("/v1/keys/k/messages"), "", "admin"},
		{"POST", n.adminURL("/1/admin/msg/del"), "key=k", "admin"},
		{"GET", n.adminURL("/v1/backup"), "", "admin"},
		{"POST", n.adminURL("/v1/drain"), "", "admin"},
		{"DELETE", n.adminURL("/v1/drain"), "", "admin"},
		{"PUT", n.opsURL("/loglevel"), "info", "admin"},
		{"GET", n.opsURL("/debug/pprof/goroutine?debug=1"), "", "admin"},
	} {
		for secret, right := range map[string]string{readSecret: "read", pushSecret: "push", adminSecret: tt.right} {
			a := doHTTP(t, tt.method, tt.url, tt.body, "Authorization", "Bearer "+secret)
			allowed := tt.right == "" || tt.right == right
			if allowed && a.status != 200 {
				t.Errorf("%s %s with %s: %d %s, want 200", tt.method, tt.url, secret, a.status, a.body)
			}
			if !allowed && (a.status != 403 || !strings.Contains(a.body, `"code":"api_key_rights"`) || !strings.Contains(a.body, "lacks the right "+tt.right)) {
				t.Errorf("%s %s with %s: %d %.300s, want 403 and that the right %s is missing", tt.method, tt.url, secret, a.status, a.body, tt.right)
			}
		}
	}
	for secret, want := range map[string]string{
		readSecret: `{"name":"grafana","rights":["read"]}`, pushSecret: `{"name":"shop","rights":["push"]}`, adminSecret: `{"name":"ops","rights":["read","push","admin"]}`,
	} {
		if a := doHTTP(t, "GET", n.adminURL("/v1/me"), "", "X-API-Key", secret); a.body != want {
			t.Errorf("/v1/me is %s, want %s", a.body, want)
		}
	}
}

// The rights of API keys also apply to Redis commands.
func TestRightsOfAPIKeysOverRedis(t *testing.T) {
	t.Parallel()
	n := startNodeWithRights(t)
	n.pushWithAPIKey(adminSecret, "k", "payload")
	for right, commands := range map[string][]string{
		"":      {"PING", "CLIENT SETNAME x", "COMMAND COUNT", "MULTI", "XINFO HELP", "ROLE"},
		"read":  {"XLEN k", "EXISTS k", "SCAN 0", "PUBSUB CHANNELS", "INFO", "CLIENT LIST", "XINFO GROUPS k", "TTL k"},
		"push":  {"XADD k * f v", "PUBLISH k x", "SPUBLISH k x"},
		"admin": {"XRANGE k - +", "XREAD STREAMS k 0", "XINFO STREAM k", "SUBSCRIBE k", "PSUBSCRIBE *", "XGROUP CREATE k g 0", "XTRIM k MAXLEN 9", "XDEL k 1-0", "CLIENT KILL ID 999", "DEL k"},
	} {
		for _, line := range commands {
			for secret, has := range map[string]string{readSecret: "read", pushSecret: "push", adminSecret: right} {
				p := dial(t, n.admin[0])
				p.send(encodeCommand("AUTH", secret))
				p.expect("+OK\r\n")
				p.send(encodeCommand(strings.Fields(line)...))
				answer, err := p.reader.ReadString('\n')
				p.Close()
				missing := strings.Contains(answer, "-NOPERM the API key ") && strings.Contains(answer, "lacks the right "+right+",")
				if err != nil || missing != (right != "" && right != has) {
					t.Errorf("%s with %s is answered %q, %v; it needs the right %q", line, secret, answer, err, right)
				}
			}
		}
	}
}

// XADD with MAXLEN or MINID deletes messages, so the right to push is not enough.
func TestTrimmingNeedsAdminRight(t *testing.T) {
	t.Parallel()
	n := startNodeWithRights(t)
	p := dial(t, n.admin[0])
	p.send(encodeCommand("AUTH", pushSecret))
	p.expect("+OK\r\n")
	for _, line := range []string{"XADD k MAXLEN 0 * f v", "XADD k NOMKSTREAM MINID 1 * f v"} {
		p.send(encodeCommand(strings.Fields(line)...))
		p.expect("-NOPERM the API key shop lacks the right admin, it has only push; use one of the setting api_keys\r\n")
	}
}

// pushWithAPIKey pushes with an API key.
func (n *node) pushWithAPIKey(secret, key, payload string) {
	n.t.Helper()
	if a := doHTTP(n.t, "POST", n.adminURL("/v1/push/"+key), payload, "X-API-Key", secret); a.status != 200 {
		n.t.Fatalf("push: %d %s", a.status, a.body)
	}
}

// A reload moves an API key to a list with fewer rights. Its open connections lose the removed
// rights, even if other parts of the configuration are invalid.
func TestReloadRemovesRights(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	writeFile(t, file, []byte("api_keys = ['shop:"+pushSecret+"']"))
	n := startNode(t, "--config", file)
	p := dial(t, n.admin[0])
	p.send(encodeCommand("AUTH", pushSecret) + encodeCommand("PSUBSCRIBE", "*"))
	p.expect("+OK\r\n*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n")

	writeFile(t, file, []byte("api_keys_push = ['shop:"+pushSecret+"']\nlog_level = 'loud'"))
	n.reload("configuration not reloaded")
	p.expectEnd("")
	n.pushWithAPIKey(pushSecret, "k", "payload")
	if a := doHTTP(t, "GET", n.adminURL("/v1/keys/k/messages"), "", "X-API-Key", pushSecret); a.status != 403 {
		t.Errorf("messages are answered %d %s, want 403", a.status, a.body)
	}
}
