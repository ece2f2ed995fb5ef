package docs

import (
	"bufio"
	"crypto/tls"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// TestDocsHAProxy runs the HAProxy configuration of docs/operate/https.md with a test certificate.
func TestDocsHAProxy(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "haproxy")
	m := newSandbox(t)
	cert, key, _ := testkit.SelfSigned(t, m.dir)
	config := strings.ReplaceAll(testkit.DocsBlock(t, "docs/operate/https.md", "haproxy proxy"), "/etc/haproxy/push.pem", filepath.Join(m.dir, "both.pem"))
	if err := os.WriteFile(filepath.Join(m.dir, "haproxy.cfg"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	m.run("cat " + cert + " " + key + " > both.pem")
	m.serve("--auth", "token", "--trusted-proxies", "127.0.0.2/32")
	testkit.StartProcess(t, m.command("haproxy", "-db", "-f", "haproxy.cfg"))

	subscriber := testkit.StartProcess(t, m.command("sh", "-c", "GOPUSH_TOKEN=$(gopush token hello) exec gopush sub --addr wss://127.0.0.1 --tls-ca "+cert+" hello"))
	testkit.Eventually(t, "the subscriber is connected", func() bool {
		return strings.Contains(m.run("curl -sS http://127.0.0.1:6970/v1/keys/hello"), `"subscribers":1`)
	})
	m.run("gopush push hello 'through the proxy'")
	subscriber.Expect("through the proxy")
}

// The manual's proxies must offer HTTP/2, because without it browsers open only six EventSources
// per host.
func TestDocsProxiesSpeakHTTP2(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--public-without-auth")
	n.Push("k", "1", "")
	dir := t.TempDir()
	cert, key, pool := testkit.SelfSigned(t, dir)
	both := filepath.Join(dir, "both.pem")
	testkit.RunToEnd(t, exec.Command("sh", "-c", "cat "+cert+" "+key+" > "+both))
	for name, run := range map[string]func(t *testing.T, addr string){
		"nginx": func(t *testing.T, addr string) {
			site := strings.NewReplacer("listen 443", "listen "+addr, "/etc/nginx/push.pem", cert, "/etc/nginx/push.key", key, "/var/log/nginx", t.TempDir(), "127.0.0.1:6969", n.Public[0])
			testkit.RunNginx(t, t.TempDir(), site.Replace(testkit.DocsBlock(t, "docs/operate/https.md", "nginx proxy")), addr)
		},
		"haproxy": func(t *testing.T, addr string) {
			config := strings.NewReplacer("bind :443", "bind "+addr, "/etc/haproxy/push.pem", both, "log /dev/log", "log stdout format raw", "127.0.0.1:6969", n.Public[0])
			testkit.RunHAProxy(t, config.Replace(testkit.DocsBlock(t, "docs/operate/https.md", "haproxy proxy")), addr)
		},
	} {
		t.Run(name, func(t *testing.T) {
			addr := testenv.FreeAddress(t)
			run(t, addr)
			browser := http.Client{Transport: &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}}}
			resp, err := browser.Get("https://" + addr + "/v1/sub/k?after=0")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			line, err := bufio.NewReader(resp.Body).ReadString('}')
			if resp.ProtoMajor != 2 || !strings.Contains(line, `"msg":1`) {
				t.Errorf("%s answers %s, %v by %s, want the message by HTTP/2", name, line, err, resp.Proto)
			}
		})
	}
}
