package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testenv"
)

// documentedProxy is a running proxy with a configuration from docs/operate.md.
type documentedProxy struct {
	addr string
	logs func() string // returns everything that the proxy has logged
}

// The proxies of docs/operate.md forward clients and never log a token, even while the node is
// down.
func TestDocsProxyLogs(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(t *testing.T, node string) documentedProxy{"nginx": startDocumentedNginx, "haproxy": startDocumentedHAProxy} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := startNode(t, "--auth", "token", "--trusted-proxies", "127.0.0.2/32")
			token := n.registerToken("k", "")
			proxy := run(t, n.public[0])
			// Without an ID, the command first requests the server's time.
			for _, after := range []string{"0", ""} {
				sub := startCommand(t, []string{"GOPUSH_TOKEN=" + token}, "", "sub", "--addr", "ws://"+proxy.addr, "--after", after, "--count", "1", "k")
				sub.awaitStderr(`subscribed to "k"`)
				n.push("k", "hello", "?expire=0")
				if code := sub.wait(); code != 0 || sub.stdout.String() != "hello\n" {
					t.Fatalf("gopush sub ended with %d and printed %q\n%s", code, sub.stdout, sub.stderr)
				}
			}
			n.kill()
			if a := doHTTP(t, "GET", "http://"+proxy.addr+"/sub?key=k&token="+token, ""); a.status < 500 {
				t.Errorf("without its node the proxy answers %d %s", a.status, a.body)
			}
			eventually(t, "three requests for /sub are logged", func() bool { return strings.Count(proxy.logs(), "GET /sub") == 3 })
			if logs := proxy.logs(); strings.Contains(logs, token) || strings.Contains(logs, "token=") {
				t.Errorf("the token is logged:\n%s", logs)
			}
		})
	}
}

func startDocumentedNginx(t *testing.T, node string) documentedProxy {
	t.Helper()
	dir, addr := t.TempDir(), testenv.FreeAddress(t)
	site := strings.NewReplacer("listen 443 ssl http2;", "listen "+addr+";", "ssl_certificate ", "#", "ssl_certificate_key ", "#", "/var/log/nginx/", dir+"/", "127.0.0.1:6969", node).
		Replace(docsBlock(t, "docs/operate.md", "nginx proxy"))
	runNginx(t, dir, site, addr)
	return documentedProxy{addr, func() string {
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

// runNginx runs nginx for a site that listens at addr, with its files in dir.
func runNginx(t *testing.T, dir, site, addr string) {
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
	writeFile(t, file, []byte(main+"http {\n"+site+"}\n"))
	runProxy(t, exec.Command(program, "-e", filepath.Join(dir, "main.log"), "-c", file), addr)
}

func startDocumentedHAProxy(t *testing.T, node string) documentedProxy {
	t.Helper()
	addr := testenv.FreeAddress(t)
	config := strings.NewReplacer("bind :443 ssl crt /etc/haproxy/push.pem alpn h2,http/1.1", "bind "+addr, "log /dev/log", "log stdout format raw", "127.0.0.1:6969", node).
		Replace(docsBlock(t, "docs/operate.md", "haproxy proxy"))
	return documentedProxy{addr, runHAProxy(t, config, addr).Output}
}
