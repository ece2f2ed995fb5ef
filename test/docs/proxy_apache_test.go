package docs

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Subscribers must not stall a site that shares Apache with them. They would do so if they used the
// site's HTTP/2 connection, or all of the 150 threads that Apache has by default.
func TestDocsApacheKeepsTheSiteResponsive(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	n, addr := testkit.StartNode(t, "--public-without-auth"), testenv.FreeAddress(t)
	cert, key, _ := testkit.SelfSigned(t, t.TempDir())
	site := fmt.Sprintf(`<VirtualHost *:443>
		ServerName example.com
		SSLEngine on
		SSLCertificateFile %s
		SSLCertificateKeyFile %s
		Redirect 204 /
		</VirtualHost>
		`, cert, key)
	sample := strings.NewReplacer("/etc/apache2/push.pem", cert, "/etc/apache2/push.key", key).Replace(apacheSample(t, n.Public[0]))
	runApache(t, site+sample, addr)

	// get sends a request for host on a new connection that was opened for serverName.
	get := func(serverName, host, path, want string) {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), "GET", "https://"+addr+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = host
		browser := http.Transport{
			ForceAttemptHTTP2: true, TLSHandshakeTimeout: testkit.WaitTimeout, ResponseHeaderTimeout: testkit.WaitTimeout,
			TLSClientConfig: &tls.Config{ServerName: serverName, InsecureSkipVerify: true}, // The certificate has no host names.
		}
		response, err := browser.RoundTrip(request)
		if err != nil {
			t.Fatalf("GET %s%s: %v", host, path, err)
		}
		t.Cleanup(func() { response.Body.Close() })
		if got := fmt.Sprint(response.Proto, " ", response.StatusCode); got != want {
			t.Fatalf("GET %s%s on a connection to %s gives %s, want %s", host, path, serverName, got, want)
		}
	}

	get("example.com", "push.example.com", "/v1/sub/k", "HTTP/2.0 421")
	for range 200 {
		get("push.example.com", "push.example.com", "/v1/sub/k", "HTTP/1.1 200")
	}
	get("example.com", "example.com", "/", "HTTP/2.0 204")
}

// apacheSample returns the manual's configuration for the node at the given address.
func apacheSample(t *testing.T, node string) string {
	return strings.ReplaceAll(testkit.DocsBlock(t, "docs/operate/https.md", "apache proxy"), "127.0.0.1:6969", node)
}

// startApache runs the manual's sample without TLS.
func startApache(t *testing.T, node string) testkit.DocumentedProxy {
	return runApache(t, strings.ReplaceAll(apacheSample(t, node), "SSL", "# SSL"), testenv.FreeAddress(t))
}

// runApache runs Apache at addr, with the given sites, HTTP/2, and Debian's number of threads.
func runApache(t *testing.T, sites, addr string) testkit.DocumentedProxy {
	t.Helper()
	program, dir := testenv.Program(t, "apache2"), t.TempDir()
	var config strings.Builder
	for module := range strings.FieldsSeq("mpm_event authz_core alias ssl http2 proxy proxy_http") {
		fmt.Fprintf(&config, "LoadModule %s_module /usr/lib/apache2/modules/mod_%[1]s.so\n", module)
	}
	fmt.Fprintf(&config, `ServerName localhost
		Listen %s
		User nobody
		Group nogroup
		DefaultRuntimeDir .
		PidFile pid
		ErrorLog error.log
		Protocols h2 http/1.1
		MaxRequestWorkers 150
		`, addr)
	config.WriteString(strings.NewReplacer("*:443", addr, "/var/log/apache2", dir).Replace(sites))
	testkit.WriteFile(t, filepath.Join(dir, "apache2.conf"), []byte(config.String()))

	logs := func() (all string) {
		for _, name := range []string{"error.log", "push.log"} {
			text, _ := os.ReadFile(filepath.Join(dir, name)) // Apache may not have created the file.
			all += string(text)
		}
		return all
	}
	testkit.RunToEnd(t, exec.Command(program, "-d", dir, "-f", "apache2.conf", "-t"))
	cmd := exec.Command(program, "-d", dir, "-f", "apache2.conf", "-DFOREGROUND")
	testkit.SetProcessGroup(cmd)
	testkit.StartProcess(t, cmd)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the logs of Apache:\n%s", logs())
		}
	})
	testkit.Eventually(t, "Apache listens", func() bool { return testkit.AcceptsConnections(addr) })
	return testkit.DocumentedProxy{Addr: addr, Logs: logs}
}
