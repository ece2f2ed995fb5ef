package backends

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestJavaScriptSharingChangesNoOutcome(t *testing.T) {
	t.Parallel()
	needPackage(t)
	checkJavaScriptOutcomes(t, testkit.BinaryPath())
}

func TestJavaScriptSharingChangesNoOutcomeWithReleasedNode(t *testing.T) {
	t.Parallel()
	needPackage(t)
	checkJavaScriptOutcomes(t, server.Released(t))
}

func checkJavaScriptOutcomes(t *testing.T, binary string) {
	start := func(flags ...string) map[string]any {
		flags = append(flags, "--api-keys-on-loopback", "--namespace", namespaces)
		return describeNode(testkit.StartNodeWith(t, t.TempDir(), []string{binary}, append(flags, secretFlags(t)...)...))
	}
	nodes := []any{start(), start("--store", "pebble", "--min-free-bytes", "1PiB")}
	runJavaScript(t, packageDir, "outcomes", map[string]any{"nodes": nodes, "seed": testenv.Seed(t) % (1 << 53)})
}

func TestServerEntryBehindNginxWithTLS(t *testing.T) {
	t.Parallel()
	needPackage(t)
	testenv.Program(t, "nginx")
	n := testkit.StartNode(t, append(secretFlags(t), "--public-api", "--namespace", namespaces)...)

	dir, addr := t.TempDir(), testenv.FreeAddress(t)
	certFile, keyFile, _ := testkit.SelfSigned(t, dir, net.IPv4(127, 0, 0, 1))
	site := strings.NewReplacer("listen 443 ssl http2;", "listen "+addr+" ssl http2; keepalive_requests 20;",
		"/etc/nginx/push.pem", certFile, "/etc/nginx/push.key", keyFile, "/var/log/nginx/", dir+"/", "127.0.0.1:6969", n.Public[0]).
		Replace(testkit.DocsBlock(t, "docs/operate/https.md", "nginx proxy"))
	testkit.RunNginx(t, dir, site, addr)

	certificate, err := os.ReadFile(certFile)
	if err != nil {
		t.Fatal(err)
	}
	runJavaScript(t, packageDir, "nginx", map[string]any{
		"nodes": []any{describeNode(n)}, "proxy": "https://" + addr + "/backend", "certificate": string(certificate),
	})
}

// These platforms are large, so the test installs them instead of tools/deps.sh.
func TestServerEntryOnPlatforms(t *testing.T) {
	t.Parallel()
	testenv.Repetition(t)
	needPackage(t)
	testenv.Program(t, "npm")
	for _, name := range []string{"workers", "nextjs", "deno"} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			out, err := exec.CommandContext(t.Context(), "sh", "-ec", `
				file=$(cd `+packageDir+` && npm pack --ignore-scripts --silent --pack-destination "$1")
				cp ../clients/`+name+`/package*.json "$1"
				cd "$1"
				npm install --prefer-offline --ignore-scripts --no-audit --no-fund "./$file"`, "sh", dir).CombinedOutput()
			if err != nil {
				t.Fatalf("install: %v\n%s", err, out)
			}

			n := testkit.StartNode(t, append(secretFlags(t), "--namespace", namespaces)...)
			runJavaScript(t, packageDir, name, map[string]any{
				"nodes": []any{describeNode(n)}, "dir": dir, "address": testenv.FreeAddress(t), "webhookSecret": webhookSecret,
				"closedURL": "http://" + testenv.FreeAddress(t),
				"polyfill":  testkit.DocsBlock(t, "docs/reference/javascript-server.md", "js polyfill"),
			})
		})
	}
}
