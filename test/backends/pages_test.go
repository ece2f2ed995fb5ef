package backends

import (
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// pageFlags returns the flags of a node for the tests of the browser entry, which run in Node.js.
func pageFlags(t *testing.T) []string {
	t.Helper()
	needPackage(t)
	testenv.File(t, "the package ws", "../clients/centrifuge/node_modules/ws")
	return append(secretFlags(t), "--personal-key-prefix", "own:#", "--namespace", `[
		{"prefix": "room:", "subscribe": "users", "publish": "users", "max_stored": 1000},
		{"prefix": "public:", "subscribe": "everybody", "max_stored": 1000},
		{"prefix": "public:liveonly:", "history": "nobody", "resume": "history"},
		{"prefix": "public:nohistory:", "history": "nobody", "resume": "always"},
		{"prefix": "public:unstored:", "expire": "0s"},
		{"prefix": "own:", "personal": true, "max_stored": 1000},
		{"prefix": "nohistory:", "subscribe": "users", "history": "nobody", "resume": "always", "max_stored": 1000},
		{"prefix": "noresume:", "subscribe": "users", "resume": "requested", "max_stored": 1000},
		{"prefix": "liveonly:", "subscribe": "users", "history": "nobody", "resume": "history"},
		{"prefix": "presence:", "subscribe": "users", "presence": "subscribers"},
		{"prefix": "wake:", "subscribe": "users", "wake_after": "1h"},
		{"prefix": "wake:hidden:", "history": "nobody"},
		{"prefix": "cache:", "subscribe": "users", "recovery": "cache", "max_stored": 1000},
		{"prefix": "cache:short:", "max_stored": 1},
		{"prefix": "unstored:", "subscribe": "users", "expire": "0s"}]`)
}

func TestPagesSubscribeAfterAnID(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, pageFlags(t)...)
	runJavaScriptFile(t, packageDir+"/test/browser/after.test.js", map[string]any{
		"nodes": []any{describeNode(n)}, "apiKey": apiKey, "jwtSecret": jwtSecret,
	})
}

func TestPagesAcknowledgeOnlyWhatListenersGot(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, pageFlags(t)...)
	runJavaScriptFile(t, packageDir+"/test/browser/receipts.test.js", map[string]any{
		"nodes": []any{describeNode(n)}, "apiKey": apiKey, "jwtSecret": jwtSecret,
	})
}

func TestVisitorsSignInWithoutAGap(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, pageFlags(t)...)
	runJavaScriptFile(t, packageDir+"/test/browser/visitor.test.js", map[string]any{
		"nodes": []any{describeNode(n)}, "apiKey": apiKey, "jwtSecret": jwtSecret,
	})
}

func TestPagesPublishOnceTheyHaveSubscribed(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, pageFlags(t)...)
	runJavaScriptFile(t, packageDir+"/test/browser/host.test.js", map[string]any{
		"nodes": []any{describeNode(n)}, "apiKey": apiKey, "jwtSecret": jwtSecret,
	})
}

func TestPagesFallBackToHTTP(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: pageFlags(t)})
	first := c.Members[0].Public[0]
	runJavaScriptFile(t, packageDir+"/test/browser/fallback.test.js", map[string]any{
		"nodes": []any{describeNode(c.Members[0].Node), describeNode(c.Members[1].Node)}, "apiKey": apiKey, "jwtSecret": jwtSecret,
		"proxies": map[string][]string{
			"the manual's nginx":   {"http://" + testkit.StartDocumentedNginx(t, first).Addr},
			"the manual's HAProxy": {"http://" + testkit.StartDocumentedHAProxy(t, first).Addr},
			"the manual's Caddy":   {"http://" + testkit.StartDocumentedCaddy(t, first).Addr},
		},
	})
}
