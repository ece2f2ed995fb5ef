package backends

import (
	"crypto/tls"
	"net"
	"net/http"
	"testing"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/python"
)

const loopRequests = "gopush_http_loop_requests_total"

// Each of these scripts makes three pushes.
const (
	pushFromJavaScript = `node --input-type=module -e '
import { Gopush } from "gopush/server";
const gopush = new Gopush({ url: process.env.GOPUSH_URL, apiKey: process.env.GOPUSH_API_KEY });
for (let i = 0; i < 3; i++) await gopush.push("inbox:#42", { i });'`

	pushFromPython = `PYTHONPATH=src python -c '
from gopush import Gopush
gopush = Gopush()
for i in range(3): gopush.push("inbox:#42", {"i": i})'`
)

func TestEventLoopsServePushesOfAllPackages(t *testing.T) {
	t.Parallel()
	cert, key, roots := testkit.SelfSigned(t, t.TempDir(), net.IPv4(127, 0, 0, 1))
	n := testkit.StartNode(t, append(secretFlags(t), "--public-api", "--http2", "--public", testkit.TLSListener("127.0.0.1:0", cert, key, ""))...)
	variables := func(url string) []string {
		return []string{"GOPUSH_URL=" + url, "GOPUSH_API_KEY=" + apiKey, "SSL_CERT_FILE=" + cert, "NODE_EXTRA_CA_CERTS=" + cert}
	}
	packages := map[string]func(t *testing.T, url string){
		"Go": func(t *testing.T, url string) {
			p, err := client.NewPublisher(client.PublisherConfig{Addr: url, APIKey: apiKey, TLS: &tls.Config{RootCAs: roots}})
			for i := 0; i < 3 && err == nil; i++ {
				_, err = p.PushJSON(t.Context(), "inbox:#42", i)
			}
			if err != nil {
				t.Fatal(err)
			}
		},
		"JavaScript": func(t *testing.T, url string) {
			needPackage(t)
			runScript(t, packageDir, pushFromJavaScript, variables(url))
		},
		"Python": func(t *testing.T, url string) {
			runScript(t, pythonDir, pushFromPython, append(python.Variables(t), variables(url)...))
		},
	}
	check := func(t *testing.T, url string) {
		for name, push := range packages {
			t.Run(name, func(t *testing.T) {
				before := n.MetricValue(loopRequests)
				push(t, url)
				if got := n.MetricValue(loopRequests) - before; got < 3 {
					t.Errorf("event loops have served %v of 3 pushes", got)
				}
			})
		}
	}
	t.Run("HTTPS", func(t *testing.T) { check(t, "https://"+n.Public[1]+"/backend") })
	t.Run("nginx", func(t *testing.T) { check(t, "http://"+testkit.StartDocumentedNginx(t, n.Public[0]).Addr+"/backend") })
}

func TestDocumentedNginxKeepsItsConnectionToTheNode(t *testing.T) {
	t.Parallel()
	const accepted, pushes = "gopush_connections_accepted_total", 10
	n := testkit.StartNode(t, append(secretFlags(t), "--public-api")...)
	proxy := testkit.StartDocumentedNginx(t, n.Public[0])
	p, err := client.NewPublisher(client.PublisherConfig{Addr: "http://" + proxy.Addr + "/backend", APIKey: apiKey})
	before := n.MetricValue(accepted)
	for i := 0; i < pushes && err == nil; i++ {
		_, err = p.PushJSON(t.Context(), "k", i)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := n.MetricValue(accepted) - before; got > 2 { // Reading the metric may count too.
		t.Errorf("nginx has opened %v connections for %d pushes", got, pushes)
	}
	// The same connection must also be able to become a WebSocket.
	if response, body := testkit.Dial(t, proxy.Addr).RoundTrip(testkit.WSHandshake("k", "")); response.StatusCode != http.StatusSwitchingProtocols {
		t.Errorf("a WebSocket handshake after the pushes got %s %s", response.Status, body)
	}
}

func TestAdminConnectionReturnsToAnEventLoop(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, append(secretFlags(t), "--trusted-proxies", "127.0.0.1/32")...)
	const authorization = "Authorization: Bearer " + apiKey + "\r\n"
	ask := func(c *testkit.RawConn, times int, target, headers string, want int) {
		t.Helper()
		for range times {
			response, body := c.RoundTrip(target + " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n" + headers + "\r\n")
			if response.StatusCode != want {
				t.Fatalf("%s with %q got %s %s, want %d", target, headers, response.Status, body, want)
			}
		}
	}
	// A connection that a proxy has forwarded must not become local by moving.
	for _, start := range []string{"", "PROXY TCP4 192.0.2.7 192.0.2.1 4711 6970\r\n"} {
		before, c := n.MetricValue(loopRequests), testkit.Dial(t, n.Admin[0])
		ask(c, 1, start+"GET /v1/keys/k", authorization, http.StatusOK)
		ask(c, 10, "POST /v1/push/k", authorization, http.StatusOK)
		if got := n.MetricValue(loopRequests) - before; got != 2 {
			t.Errorf("event loops have served %v of 10 pushes after a GET, want the last 2", got)
		}
		if start != "" {
			ask(c, 1, "POST /v1/push/k", "", http.StatusUnauthorized)
		}
	}

	// Pushes that an event loop cannot serve must not keep the connection moving back and forth.
	const handovers = "gopush_connections_http_total"
	before := n.MetricValue(handovers)
	ask(testkit.Dial(t, n.Admin[0]), 80, "POST /v1/push/k?expire=0", authorization+"Content-Encoding: identity\r\n", http.StatusOK)
	if got := n.MetricValue(handovers) - before; got > 2 { // Reading the metric may count too.
		t.Errorf("the connection has moved to net/http %v times", got)
	}
}
