package access

import (
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// startNodeWithRights starts a node with three API keys: one for reading, one for pushing, and one
// with all rights. The node requires an API key even on loopback.
func startNodeWithRights(t *testing.T) *testkit.Node {
	t.Helper()
	return testkit.StartNode(t, "--api-keys-on-loopback", "--auth", "token", "--api-keys", "ops:"+testkit.AdminSecret, "--api-keys-read", "grafana:"+testkit.ReadSecret, "--api-keys-push", "shop:"+testkit.PushSecret)
}

// An API key in api_keys_read sees no payloads and changes nothing. An API key in api_keys_push can
// only push. A rejection names the missing right.
func TestRightsOfAPIKeysOverHTTP(t *testing.T) {
	t.Parallel()
	n := startNodeWithRights(t)
	for _, tt := range []struct{ method, url, body, right string }{
		{"GET", n.AdminURL("/v1/me"), "", ""},
		{"GET", n.AdminURL("/v1/keys/k"), "", "read"},
		{"GET", n.AdminURL("/v1/drain"), "", "read"},
		{"GET", n.AdminURL("/v1/connections"), "", "read"},
		{"GET", n.AdminURL("/v1/keys?prefix=k"), "", "read"},
		{"GET", n.AdminURL("/v1/keys/k/groups"), "", "read"},
		{"GET", n.AdminURL("/v1/audit"), "", "read"},
		{"GET", n.AdminURL("/v1/status"), "", "read"},
		{"GET", n.AdminURL("/v1/stats"), "", "read"},
		{"GET", n.OpsURL("/metrics"), "", "read"},
		{"HEAD", n.OpsURL("/readyz"), "", ""},
		{"GET", n.OpsURL("/stat?type=config"), "", "read"},
		{"GET", n.OpsURL("/loglevel"), "", "read"},
		{"POST", n.AdminURL("/v1/push/k"), "1", "push"}, // An event loop serves this request.
		// This push is too large for an event loop, so net/http serves it.
		{"POST", n.AdminURL("/v1/push/k?expire=9"), strings.Repeat("1", 40_000), "push"},
		{"POST", n.AdminURL("/v1/push"), `{"messages":[{"key":"k","payload":1}]}`, "push"},
		{"POST", n.AdminURL("/1/admin/push/private?key=k&expire=9"), "1", "push"},
		{"POST", n.AdminURL("/1/admin/push/mprivate?expire=9"), `{"m":"1","k":"k"}`, "push"},
		{"GET", n.AdminURL("/v1/keys/k/messages"), "", "admin"},
		{"POST", n.AdminURL("/v1/keys/k/tokens"), "", "admin"},
		{"DELETE", n.AdminURL("/v1/keys/k/tokens"), "", "admin"},
		{"DELETE", n.AdminURL("/v1/keys/k/connections"), "", "admin"},
		{"DELETE", n.AdminURL("/v1/keys/k/messages"), "", "admin"},
		{"POST", n.AdminURL("/1/admin/msg/del"), "key=k", "admin"},
		{"GET", n.AdminURL("/v1/backup"), "", "admin"},
		{"POST", n.AdminURL("/v1/drain"), "", "admin"},
		{"DELETE", n.AdminURL("/v1/drain"), "", "admin"},
		{"PUT", n.OpsURL("/loglevel"), "info", "admin"},
		{"GET", n.OpsURL("/debug/pprof/goroutine?debug=1"), "", "admin"},
	} {
		for secret, right := range map[string]string{testkit.ReadSecret: "read", testkit.PushSecret: "push", testkit.AdminSecret: tt.right} {
			a := testkit.DoHTTP(t, tt.method, tt.url, tt.body, "Authorization", "Bearer "+secret)
			allowed := tt.right == "" || tt.right == right
			if allowed && a.Status != 200 {
				t.Errorf("%s %s with %s: %d %s, want 200", tt.method, tt.url, secret, a.Status, a.Body)
			}
			if !allowed && (a.Status != 403 || !strings.Contains(a.Body, `"code":"api_key_rights"`) || !strings.Contains(a.Body, "lacks the right "+tt.right)) {
				t.Errorf("%s %s with %s: %d %.300s, want 403 and that the right %s is missing", tt.method, tt.url, secret, a.Status, a.Body, tt.right)
			}
		}
	}
	for secret, want := range map[string]string{
		testkit.ReadSecret: `{"name":"grafana","rights":["read"]}`, testkit.PushSecret: `{"name":"shop","rights":["push"]}`, testkit.AdminSecret: `{"name":"ops","rights":["read","push","admin"]}`,
	} {
		if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/me"), "", "X-API-Key", secret); a.Body != want {
			t.Errorf("/v1/me is %s, want %s", a.Body, want)
		}
	}
}

// The rights of API keys also apply to Redis commands.
func TestRightsOfAPIKeysOverRedis(t *testing.T) {
	t.Parallel()
	n := startNodeWithRights(t)
	n.PushWithAPIKey(testkit.AdminSecret, "k", "payload")
	for right, commands := range map[string][]string{
		"":      {"PING", "CLIENT SETNAME x", "COMMAND COUNT", "MULTI", "XINFO HELP", "ROLE"},
		"read":  {"XLEN k", "EXISTS k", "SCAN 0", "PUBSUB CHANNELS", "INFO", "CLIENT LIST", "XINFO GROUPS k", "TTL k"},
		"push":  {"XADD k * f v", "PUBLISH k x", "SPUBLISH k x"},
		"admin": {"XRANGE k - +", "XREAD STREAMS k 0", "XINFO STREAM k", "SUBSCRIBE k", "PSUBSCRIBE *", "XGROUP CREATE k g 0", "XTRIM k MAXLEN 9", "XDEL k 1-0", "CLIENT KILL ID 999", "DEL k"},
	} {
		for _, line := range commands {
			for secret, has := range map[string]string{testkit.ReadSecret: "read", testkit.PushSecret: "push", testkit.AdminSecret: right} {
				p := testkit.Dial(t, n.Admin[0])
				p.Send(testkit.EncodeCommand("AUTH", secret))
				p.Expect("+OK\r\n")
				p.Send(testkit.EncodeCommand(strings.Fields(line)...))
				answer, err := p.Reader.ReadString('\n')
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
	p := testkit.Dial(t, n.Admin[0])
	p.Send(testkit.EncodeCommand("AUTH", testkit.PushSecret))
	p.Expect("+OK\r\n")
	for _, line := range []string{"XADD k MAXLEN 0 * f v", "XADD k NOMKSTREAM MINID 1 * f v"} {
		p.Send(testkit.EncodeCommand(strings.Fields(line)...))
		p.Expect("-NOPERM the API key shop lacks the right admin, it has only push; use an API key with full access, which is written as NAME:SECRET in api_keys\r\n")
	}
}

// A reload moves an API key to a list with fewer rights. Its open connections lose the removed
// rights, even if other parts of the configuration are invalid.
func TestReloadRemovesRights(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte("api_keys = ['shop:"+testkit.PushSecret+"']"))
	n := testkit.StartNode(t, "--config", file, "--store-timeout", testkit.WaitTimeout.String())
	p := testkit.Dial(t, n.Admin[0])
	p.Send(testkit.EncodeCommand("AUTH", testkit.PushSecret) + testkit.EncodeCommand("PSUBSCRIBE", "*"))
	p.Expect("+OK\r\n*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n")

	testkit.WriteFile(t, file, []byte("api_keys_push = ['shop:"+testkit.PushSecret+"']\nlog_level = 'loud'"))
	n.Reload("configuration not reloaded")
	p.ExpectEnd("")
	n.PushWithAPIKey(testkit.PushSecret, "k", "payload")
	if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k/messages"), "", "X-API-Key", testkit.PushSecret); a.Status != 403 {
		t.Errorf("messages are answered %d %s, want 403", a.Status, a.Body)
	}
}
