package docs

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The proxies of docs/operate/https.md forward clients and never log a token, even while the node is
// down.
func TestDocsProxyLogs(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(t *testing.T, node string) testkit.DocumentedProxy{"nginx": testkit.StartDocumentedNginx, "haproxy": testkit.StartDocumentedHAProxy} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, "--auth", "token", "--trusted-proxies", "127.0.0.2/32")
			token := n.RegisterToken("k", "")
			proxy := run(t, n.Public[0])
			// If --after is empty, gopush sub first requests the server's time, which the proxy must forward
			// too.
			for _, after := range []string{"0", ""} {
				sub := testkit.StartCommand(t, []string{"GOPUSH_TOKEN=" + token}, "", "sub", "--addr", "ws://"+proxy.Addr, "--after", after, "--count", "1", "k")
				sub.AwaitStderr(`subscribed to "k"`)
				n.Push("k", "hello", "?expire=0")
				if code := sub.Wait(); code != 0 || sub.Stdout.String() != "hello\n" {
					t.Fatalf("gopush sub ended with %d and printed %q\n%s", code, sub.Stdout, sub.Stderr)
				}
			}
			n.Kill()
			if a := testkit.DoHTTP(t, "GET", "http://"+proxy.Addr+"/sub?key=k&token="+token, ""); a.Status < 500 {
				t.Errorf("without its node the proxy answers %d %s", a.Status, a.Body)
			}
			testkit.Eventually(t, "three requests for /sub are logged", func() bool { return strings.Count(proxy.Logs(), "GET /sub") == 3 })
			if logs := proxy.Logs(); strings.Contains(logs, token) || strings.Contains(logs, "token=") {
				t.Errorf("the token is logged:\n%s", logs)
			}
		})
	}
}
