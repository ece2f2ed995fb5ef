package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testenv"
)

// DocumentedProxy is a running proxy with a configuration from docs/operate.md.
type DocumentedProxy struct {
	Addr string
	Logs func() string // returns everything that the proxy has logged
}

// The proxies of docs/operate.md forward clients and never log a token, even while the node is
// down.
func TestDocsProxyLogs(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(t *testing.T, node string) DocumentedProxy{"nginx": StartDocumentedNginx, "haproxy": StartDocumentedHAProxy} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := StartNode(t, "--auth", "token", "--trusted-proxies", "127.0.0.2/32")
			token := n.RegisterToken("k", "")
			proxy := run(t, n.Public[0])
			// Without an ID, the command first requests the server's time.
			for _, after := range []string{"0", ""} {
				sub := StartCommand(t, []string{"GOPUSH_TOKEN=" + token}, "", "sub", "--addr", "ws://"+proxy.Addr, "--after", after, "--count", "1", "k")
				sub.AwaitStderr(`subscribed to "k"`)
				n.Push("k", "hello", "?expire=0")
				if code := sub.Wait(); code != 0 || sub.Stdout.String() != "hello\n" {
					t.Fatalf("gopush sub ended with %d and printed %q\n%s", code, sub.Stdout, sub.Stderr)
				}
			}
			n.Kill()
			if a := DoHTTP(t, "GET", "http://"+proxy.Addr+"/sub?key=k&token="+token, ""); a.Status < 500 {
				t.Errorf("without its node the proxy answers %d %s", a.Status, a.Body)
			}
			Eventually(t, "three requests for /sub are logged", func() bool { return strings.Count(proxy.Logs(), "GET /sub") == 3 })
			if logs := proxy.Logs(); strings.Contains(logs, token) || strings.Contains(logs, "token=") {
				t.Errorf("the token is logged:\n%s", logs)
			}
		})
	}
}

func StartDocumentedNginx(t *testing.T, node string) DocumentedProxy {
	t.Helper()
	dir, addr := t.TempDir(), testenv.FreeAddress(t)
	site := strings.NewReplacer("listen 443 ssl http2;", "listen "+addr+";", "ssl_certificate ", "#", "ssl_certificate_key ", "#", "/var/log/nginx/", dir+"/", "127.0.0.1:6969", node).
		Replace(DocsBlock(t, "docs/operate.md", "nginx proxy"))
	RunNginx(t, dir, site, addr)
	return DocumentedProxy{addr, func() string {
		all := ""
		for _, name := range []string{"main.log", "push.log", "push-error.log"} {
			text, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			all += string(text)
		}
		return all
	}}
}

// RunNginx runs nginx for a site that listens at addr, with its files in dir.
func RunNginx(t *testing.T, dir, site, addr string) {
	t.Helper()
	program := testenv.Program(t, "nginx")
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		site = kind + "_temp_path " + filepath.Join(dir, kind) + ";\n" + site
	}
	main := "daemon off; master_process off; pid " + filepath.Join(dir, "pid") + ";\nevents {}\n"
	if os.Geteuid() == 0 {
		main = "user root root;\n" + main // the default group may not exist
	}
	file := filepath.Join(dir, "nginx.conf")
	WriteFile(t, file, []byte(main+"http {\n"+site+"}\n"))
	runProxy(t, exec.Command(program, "-e", filepath.Join(dir, "main.log"), "-c", file), addr)
}

func StartDocumentedHAProxy(t *testing.T, node string) DocumentedProxy {
	t.Helper()
	addr := testenv.FreeAddress(t)
	config := strings.NewReplacer("bind :443 ssl crt /etc/haproxy/push.pem alpn h2,http/1.1", "bind "+addr, "log /dev/log", "log stdout format raw", "127.0.0.1:6969", node).
		Replace(DocsBlock(t, "docs/operate.md", "haproxy proxy"))
	return DocumentedProxy{addr, RunHAProxy(t, config, addr).Output}
}
