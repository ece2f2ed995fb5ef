package clients

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Messages arrive without delay through proxies with a basic configuration. An idle connection
// survives the proxies' timeouts.
func TestStreamsThroughProxies(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	var streams []proxiedStream
	for name, run := range map[string]func(addr string){
		"nginx": func(addr string) {
			testkit.RunNginx(t, t.TempDir(), fmt.Sprintf("access_log off;\nserver {\n listen %s;\n location / { proxy_pass http://%s; proxy_read_timeout 30s; }\n}\n", addr, n.Public[0]), addr)
		},
		"haproxy": func(addr string) {
			testkit.RunHAProxy(t, fmt.Sprintf("defaults\n mode http\n timeout connect 5s\n timeout client 30s\n timeout server 30s\nlisten web\n bind %s\n server s %s\n", addr, n.Public[0]), addr)
		},
	} {
		addr := testenv.FreeAddress(t)
		run(addr)
		for _, accept := range []string{"text/event-stream", "*/*"} {
			key := strings.NewReplacer("/", "", "*", "").Replace(name + accept)
			s := proxiedStream{testkit.OpenStreamFor(t, 2*time.Minute, addr, "/v1/sub/"+key, "Accept", accept), key, accept}
			n.Push(key, "1", "")
			s.expect(t, "1")
			streams = append(streams, s)
		}
	}
	for _, s := range streams { // The streams are all idle at the same time, so the waits overlap.
		s.outliveTimeouts(t)
		n.Push(s.key, "2", "")
		s.expect(t, "2")
	}
}

// proxiedStream is a stream that a client reads through a proxy.
type proxiedStream struct {
	*testkit.HTTPStream
	key, accept string
}

// expect checks that the next message has the given payload.
func (s proxiedStream) expect(t *testing.T, want string) {
	t.Helper()
	line := s.Line()
	for !strings.Contains(line, `"msg"`) {
		line = s.Line()
	}
	var m testkit.StreamMessage
	s.Read(line, &m)
	if string(m.Msg) != want {
		t.Fatalf("%s: got %+v, want %s", s.key, m, want)
	}
}

// outliveTimeouts waits for two pings. The second arrives after the proxies' timeouts would have
// expired.
func (s proxiedStream) outliveTimeouts(t *testing.T) {
	t.Helper()
	for pings := 0; pings < 2; {
		if !s.Lines.Scan() {
			t.Fatalf("%s: the connection was closed after %d pings: %v", s.key, pings, s.Lines.Err())
		}
		if text := s.Lines.Text(); text == ":" || text == "" && s.accept == "*/*" {
			pings++
		}
	}
}

// At its default level, nginx logs a response that ends irregularly, together with its URL.
func TestEndOfAStreamLeavesNoTokenInTheLogOfNginx(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "nginx")
	for name, end := range map[string]func(*testkit.Node){
		"crash":    (*testkit.Node).Kill,
		"drain":    func(n *testkit.Node) { n.DrainAndWait() },
		"sign-out": func(n *testkit.Node) { testkit.DoHTTP(n.T, "DELETE", n.AdminURL("/v1/users/42/tokens"), "") },
		"stop": func(n *testkit.Node) {
			if err := n.Stop(); err != nil {
				n.T.Error(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, "--auth", "token", "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `[{"prefix":"","subscribe":"users"}]`)
			testkit.DoHTTP(t, "PUT", n.AdminURL("/v1/stream/answer"), "", "Content-Type", "text/plain")
			addr, log := startNginxWithDefaultLog(t, n)
			token := testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)
			open := func(path, accept string) *testkit.HTTPStream {
				return testkit.OpenStream(t, addr, strings.Replace(path, "TOKEN", token, 1), "Accept", accept)
			}
			connect := url.QueryEscape(`{"id":1,"connect":{"token":"TOKEN"}}`)
			streams := []*testkit.HTTPStream{
				open("/v1/sub/k?token=TOKEN", "*/*"),
				open("/v1/sub/k?token=TOKEN", testkit.EventStreamType),
				open("/v1/sub/k?token=TOKEN&bare=1", testkit.EventStreamType),
				open("/v1/sub?key=k&key=other&token=TOKEN", testkit.EventStreamType),
				open("/v1/stream/answer?offset=-1&live=sse&token=TOKEN", testkit.EventStreamType),
				open("/connection/sse?cf_connect="+connect, testkit.EventStreamType),
			}
			testkit.Eventually(t, "the Centrifuge client has connected", func() bool { return strings.Contains(streams[5].Line(), `"connect"`) })

			end(n)
			if name == "drain" { // The node postpones this subscription.
				streams = append(streams, open("/v1/sub/k?token=TOKEN", testkit.EventStreamType))
			}
			for i, s := range streams {
				for s.Lines.Scan() {
				}
				if err := s.Lines.Err(); err != nil {
					t.Errorf("stream %d ends with the error %v", i, err)
				}
			}
			if logged, err := os.ReadFile(log); err != nil || strings.Contains(string(logged), token) {
				t.Errorf("the error log of nginx has a token, or cannot be read: %v\n%s", err, logged)
			}
		})
	}
}

// startNginxWithDefaultLog runs the manual's sample without its line error_log. It returns the
// proxy's address and the file of its error log.
func startNginxWithDefaultLog(t *testing.T, n *testkit.Node) (addr, log string) {
	t.Helper()
	dir := t.TempDir()
	addr = testenv.FreeAddress(t)
	changes := strings.NewReplacer("443 ssl http2", addr, "ssl_certificate", "#", "error_log", "#", "/var/log/nginx", dir, "127.0.0.1:6969", n.Public[0])
	testkit.RunNginx(t, dir, changes.Replace(testkit.DocsBlock(t, "docs/operate/https.md", "nginx proxy")), addr)
	return addr, filepath.Join(dir, "main.log")
}
