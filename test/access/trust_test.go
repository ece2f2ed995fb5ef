package access

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/rpc"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// caller describes a client of a loopback listener: its source address, and the PROXY header or
// HTTP header that a proxy adds for it.
type caller struct {
	name        string
	from        string // the source IP; "" means 127.0.0.1
	proxyHeader string // a PROXY protocol header
	httpHeader  string // an HTTP header line
	local       bool   // the caller is a local program, and not a proxy
}

// The node in these tests trusts 127.0.0.1 as a proxy, but not 127.0.0.9.
var callers = []caller{
	{name: "a program", local: true},
	{name: "a program at another loopback address", from: "127.0.0.9", local: true},
	{name: "a balancer's check of health", proxyHeader: "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00", local: true},
	{name: "a remote client behind the PROXY protocol", proxyHeader: "PROXY TCP4 203.0.113.7 10.0.0.1 4711 80\r\n"},
	{name: "a claim of loopback by the PROXY protocol", proxyHeader: "PROXY TCP4 127.0.0.5 127.0.0.1 4711 80\r\n"},
	{name: "a claim of loopback by the PROXY protocol, IPv6", proxyHeader: "PROXY TCP6 ::1 ::1 4711 80\r\n"},
	{name: "an unknown client behind the PROXY protocol", proxyHeader: "PROXY UNKNOWN\r\n"},
	{name: "a peer that is not loopback", from: "elsewhere"},
	{name: "a remote client by X-Forwarded-For", httpHeader: "X-Forwarded-For: 203.0.113.7"},
	{name: "a claim of loopback by X-Forwarded-For", httpHeader: "X-Forwarded-For: 127.0.0.1"},
	{name: "a claim of loopback by Forwarded", httpHeader: "Forwarded: for=127.0.0.1"},
	{name: "a claim of loopback by X-Real-IP", httpHeader: "X-Real-IP: 127.0.0.1"},
	{name: "a proxy that says Via", httpHeader: "Via: 1.1 varnish"},
	{name: "a proxy that says how it was asked", httpHeader: "X-Forwarded-Proto: https"},
	{name: "a proxy that says for what name", httpHeader: "X-Forwarded-Host: push.example"},
	{name: "a proxy that is not trusted", from: "127.0.0.9", httpHeader: "X-Forwarded-For: 127.0.0.1"},
	{name: "a proxy that is not trusted and says Via", from: "127.0.0.9", httpHeader: "Via: 1.1 varnish"},
}

// These are the possible outcomes for a caller.
const (
	admitted   = "admitted"
	keyMissing = "needs an API key"
	keyWrong   = "the API key is wrong"
)

// adminProtocol is a protocol of the admin or ops listeners. Its ask function sends a request that
// needs admin access, and returns the outcome. The request carries the given API key, if there is
// one.
type adminProtocol struct {
	name    string
	ops     bool // the protocol is used on ops listeners
	http    bool // its requests have HTTP headers
	keyless bool // the protocol cannot carry an API key
	ask     func(p *testkit.RawConn, secret, field string) string
}

// httpAsker returns an ask function that sends an HTTP request with the given request line.
func httpAsker(line string, more ...string) func(p *testkit.RawConn, secret, field string) string {
	return func(p *testkit.RawConn, secret, field string) string {
		head := append([]string{line, "Host: localhost", "Content-Length: 1"}, more...)
		if secret != "" {
			head = append(head, "X-API-Key: "+secret)
		}
		if field != "" {
			head = append(head, field)
		}
		resp, body := p.RoundTrip(strings.Join(head, "\r\n") + "\r\n\r\n1")
		switch {
		case resp.StatusCode == 200:
			return admitted
		case resp.StatusCode == 401 && strings.Contains(body, "api_key_missing"):
			return keyMissing
		case resp.StatusCode == 401 && strings.Contains(body, "api_key_wrong"):
			return keyWrong
		}
		return resp.Status + " " + body
	}
}

var adminProtocols = []adminProtocol{
	{name: "HTTP", http: true, ask: httpAsker("POST /v1/push/k?expire=0 HTTP/1.1", "Connection: close")},
	{name: "HTTP, served by a loop", http: true, ask: httpAsker("POST /v1/push/k?expire=0 HTTP/1.1")},
	{name: "HTTP, old paths", http: true, ask: httpAsker("POST /1/admin/push/private?key=k&expire=0 HTTP/1.1")},
	{name: "HTTP, ops", http: true, ops: true, ask: httpAsker("GET /loglevel HTTP/1.1")},
	{name: "Redis", ask: func(p *testkit.RawConn, secret, _ string) string {
		if secret != "" {
			p.TrySend(testkit.EncodeCommand("AUTH", secret))
			if line, _ := p.Reader.ReadString('\n'); !strings.HasPrefix(line, "+OK") {
				return map[bool]string{true: keyWrong, false: line}[strings.HasPrefix(line, "-WRONGPASS")]
			}
		}
		p.TrySend(testkit.EncodeCommand("PUBLISH", "k", "1"))
		switch line, err := p.Reader.ReadString('\n'); {
		case line == ":0\r\n":
			return admitted
		case strings.HasPrefix(line, "-NOAUTH"):
			return keyMissing
		default:
			return fmt.Sprint(line, err)
		}
	}},
	{name: "net/rpc", keyless: true, ask: func(p *testkit.RawConn, _, _ string) string {
		switch err := rpc.NewClient(p).Call("CometRPC.Ping", 0, new(int)); err {
		case nil:
			return admitted
		case io.ErrUnexpectedEOF, rpc.ErrShutdown:
			return keyMissing
		default:
			return err.Error()
		}
	}},
}

// In every protocol, a caller on a loopback listener needs no API key only if it is a local program
// and not a proxy. With api_keys_on_loopback, local programs need an API key too. An API key that
// is sent must always be valid.
func TestOnlyLocalProgramsNeedNoAPIKey(t *testing.T) {
	t.Parallel()
	for _, asked := range []bool{false, true} {
		for _, engine := range testkit.Engines {
			t.Run(fmt.Sprintf("%s, api_keys_on_loopback = %v", engine, asked), func(t *testing.T) {
				t.Parallel()
				flags := []string{"--engine", engine, "--legacy-rpc", "on", "--trusted-proxies", "127.0.0.1/32", "--api-keys", "web:a-secret-of-web"}
				flags = append(flags, fmt.Sprint("--api-keys-on-loopback=", asked))
				n := testkit.StartNode(t, flags...)
				for _, c := range callers {
					t.Run(c.name, func(t *testing.T) {
						for _, l := range adminProtocols {
							if c.httpHeader == "" || l.http {
								expectTrust(n.WithT(t), c, l, c.local && !asked)
							}
						}
					})
				}
			})
		}
	}
}

// expectTrust checks the outcome when the caller uses the given protocol without an API key, with a
// valid API key, and with a wrong API key. If the parameter "open" is true, the caller must be
// admitted without an API key.
func expectTrust(n *testkit.Node, c caller, l adminProtocol, open bool) {
	n.T.Helper()
	want := map[string]string{"": keyMissing, "a-secret-of-web": admitted, "a-wrong-secret": keyWrong}
	if open {
		want[""] = admitted
	}
	if l.keyless {
		want = map[string]string{"": want[""]}
	}
	addr := n.Admin[0]
	if l.ops {
		addr = n.Ops[0]
	}
	for secret, want := range want {
		p := c.dial(n.T, addr)
		p.TrySend(c.proxyHeader)
		if got := l.ask(p, secret, c.httpHeader); got != want {
			n.T.Errorf("%s speaks %s with the API key %q: %s, want: %s", c.name, l.name, secret, got, want)
		}
		p.Close()
	}
}

func (c caller) dial(t *testing.T, addr string) *testkit.RawConn {
	t.Helper()
	switch c.from {
	case "":
		return testkit.Dial(t, addr)
	case "elsewhere":
		return testkit.DialFrom(t, ownAddress(t), addr)
	}
	return testkit.DialFrom(t, c.from, addr)
}

// ownAddress returns an address of this machine that is not loopback.
func ownAddress(t *testing.T) (address string) {
	t.Helper()
	testenv.Need(t, "a network interface", func() error {
		all, err := net.InterfaceAddrs()
		for _, a := range all {
			if ip, ok := a.(*net.IPNet); ok && ip.IP.To4() != nil && !ip.IP.IsLoopback() {
				address = ip.IP.String()
				return nil
			}
		}
		return cmp.Or(err, errors.New("this machine has only loopback addresses"))
	})
	return address
}

// After a reload turns on api_keys_on_loopback, nodes on the same machine stay linked, and health
// checks still need no API key.
func TestNodesAndChecksNeedNoAPIKeyOnLoopback(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	write := func(lines string) {
		testkit.WriteFile(t, file, fmt.Appendf(nil, "%s\napi_keys = ['web:a-secret-of-web']\ncluster.secret = %q", lines, testkit.ClusterSecret))
	}
	write("api_keys_on_loopback = false")
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Config: file})
	subscriber, key := c.Members[0], c.KeyOf(c.Members[1])
	listening := testkit.Dial(t, subscriber.Admin[0])
	listening.Send(testkit.EncodeCommand("SUBSCRIBE", key))
	listening.Expect("*3\r\n$9\r\nsubscribe\r\n")
	write("api_keys_on_loopback = true")
	for _, m := range c.Members {
		m.Reload(`msg="configuration reloaded"`)
		if a := testkit.DoHTTP(t, "POST", m.AdminURL("/v1/push/"+key), "1"); a.Status != 401 || !strings.Contains(a.Body, "api_keys_on_loopback") {
			t.Errorf("a push without an API key: %d %s, want 401", a.Status, a.Body)
		}
		for _, path := range []string{"/livez", "/readyz"} {
			if a := testkit.DoHTTP(t, "GET", m.OpsURL(path), ""); a.Status != 200 || a.Body != "ok\n" {
				t.Errorf("%s: %d %s, want ok", path, a.Status, a.Body)
			}
		}
	}
	// The node closes this connection, because the client sent no API key.
	_, _ = io.Copy(io.Discard, listening.Reader)
	p := subscriber.Subscribe(key)
	for i, m := range c.Members {
		if a := testkit.DoHTTP(t, "POST", m.AdminURL("/v1/push/"+key+"?expire=0"), fmt.Sprint(i), "X-API-Key", "a-secret-of-web"); a.Status != 200 {
			t.Fatalf("a push through %s: %d %s", m.Name, a.Status, a.Body)
		}
		p.ReadMessage()
	}
}
