package backends

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/python"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestPythonSharesRequestsBehindNginx(t *testing.T) {
	t.Parallel()
	variables := python.Variables(t)
	dir, addr := t.TempDir(), testenv.FreeAddress(t)
	cert, key, _ := testkit.SelfSigned(t, dir, net.IPv4(127, 0, 0, 1))
	n := testkit.StartNode(t, append(secretFlags(t), "--public-api")...)
	site := strings.NewReplacer("listen 443 ", "listen "+addr+" ", "/etc/nginx/push.pem", cert, "/etc/nginx/push.key", key,
		"/var/log/nginx/", dir+"/", "127.0.0.1:6969", n.Public[0]).Replace(testkit.DocsBlock(t, "docs/operate/https.md", "nginx proxy"))
	testkit.RunNginx(t, dir, site, addr)

	runScript(t, pythonDir, "exec pytest -q --tb=short tests/inside_servers.py -k crowd", append(variables,
		"GOPUSH_URL=https://"+addr+"/backend", "GOPUSH_API_KEY="+apiKey, "TEST_AUTHORITIES="+cert, "TEST_ADMIN_URL="+n.AdminURL("")))

	// The package would hide a refusal by sending each message again.
	if log := runScript(t, dir, "cat push.log", nil); strings.Contains(log, `" 413 `) {
		t.Errorf("nginx has refused a shared request as too large:\n%s", log)
	}
}

func TestPythonSharesRequestsToReleasedNode(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	runScript(t, pythonDir, `exec pytest -q --tb=short --gopush-binary="$RELEASED" tests/test_share*.py`,
		append(python.Variables(t), "RELEASED="+server.Released(t)))
}

func TestAloneFrozenNodeDelaysFewOtherPushesOfPython(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	variables := python.Variables(t)
	// With this registry, the frozen node keeps its keys until its long session has expired.
	c := testkit.NewCluster(t, testkit.ClusterConfig{Registry: func(*testkit.Cluster) string { return "store" }})
	keys := strings.Join(c.KeysOfAll(c.Members...), " ")
	frozen := c.Members[2].Process
	if err := frozen.Pause(); err != nil {
		t.Fatal(err)
	}
	defer frozen.Resume()

	out := runScript(t, pythonDir, "exec python tests/apps/steady.py "+keys, append(variables, "GOPUSH_URL="+c.Members[0].AdminURL("")))

	t.Logf("%s %% of the calls were slow", strings.TrimSpace(out))
	if slow, err := strconv.ParseFloat(strings.TrimSpace(out), 64); err != nil || slow < 33 || slow > 40 {
		t.Error("want the third that goes to the frozen node, and at most 40 %")
	}
}
