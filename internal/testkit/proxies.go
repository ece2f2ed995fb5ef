package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// RunHAProxy runs HAProxy until the test ends. It waits until HAProxy listens on addrs.
func RunHAProxy(t *testing.T, config string, addrs ...string) *server.Process {
	t.Helper()
	program := testenv.Program(t, "haproxy")
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	WriteFile(t, file, []byte(config))
	return runProxy(t, exec.Command(program, "-db", "-f", file), addrs...)
}

// runProxy is like RunHAProxy, but runs any proxy command.
func runProxy(t *testing.T, cmd *exec.Cmd, addrs ...string) *server.Process {
	t.Helper()
	p := server.Launch(t, cmd)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("output of %s:\n%s", p.Name, p.Output())
		}
	})
	for _, addr := range addrs {
		Eventually(t, "a proxy listens at "+addr, func() bool { return AcceptsConnections(addr) })
	}
	return p
}

// DocumentedProxy is a running proxy with a configuration from the manual.
type DocumentedProxy struct {
	Addr string
	Logs func() string // returns everything that the proxy has logged
}

// StartDocumentedNginx runs nginx with the configuration from the manual, but without TLS. It
// forwards requests to the node at the given address.
func StartDocumentedNginx(t *testing.T, node string) DocumentedProxy {
	t.Helper()
	dir, addr := t.TempDir(), testenv.FreeAddress(t)
	site := strings.NewReplacer("listen 443 ssl http2;", "listen "+addr+";", "ssl_certificate ", "#", "ssl_certificate_key ", "#", "/var/log/nginx/", dir+"/", "127.0.0.1:6969", node).
		Replace(DocsBlock(t, "docs/operate/https.md", "nginx proxy"))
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
		main = "user root root;\n" + main // The default group of nginx may not exist.
	}
	file := filepath.Join(dir, "nginx.conf")
	WriteFile(t, file, []byte(main+"http {\n"+site+"}\n"))
	runProxy(t, exec.Command(program, "-e", filepath.Join(dir, "main.log"), "-c", file), addr)
}

// StartDocumentedHAProxy is like StartDocumentedNginx, but runs HAProxy.
func StartDocumentedHAProxy(t *testing.T, node string) DocumentedProxy {
	t.Helper()
	addr := testenv.FreeAddress(t)
	config := strings.NewReplacer("bind :443 ssl crt /etc/haproxy/push.pem alpn h2,http/1.1", "bind "+addr, "log /dev/log", "log stdout format raw", "127.0.0.1:6969", node).
		Replace(DocsBlock(t, "docs/operate/https.md", "haproxy proxy"))
	return DocumentedProxy{addr, RunHAProxy(t, config, addr).Output}
}

// StartDocumentedCaddy is like StartDocumentedNginx, but runs Caddy.
func StartDocumentedCaddy(t *testing.T, node string) DocumentedProxy {
	t.Helper()
	return RunCaddy(t, strings.ReplaceAll(DocsBlock(t, "docs/operate/https.md", "text Caddyfile"), "127.0.0.1:6969", node))
}

// RunCaddy runs Caddy with the manual's global options and the given site. It replaces the site's
// host name by a local address, for which Caddy orders no certificate.
func RunCaddy(t *testing.T, site string) DocumentedProxy {
	t.Helper()
	dir, addr := t.TempDir(), testenv.FreeAddress(t)
	options := strings.Replace(DocsBlock(t, "docs/start/your-app.md", "text Caddy options"), "{", "{\nadmin off\nauto_https off", 1)
	_, directives, _ := strings.Cut(site, "{")
	WriteFile(t, filepath.Join(dir, "Caddyfile"), []byte(options+"http://"+addr+" {\nbind 127.0.0.1"+directives))

	cmd := exec.Command(testenv.Program(t, "caddy"), "run")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "HOME="+dir)
	return DocumentedProxy{addr, runProxy(t, cmd, addr).Output}
}
