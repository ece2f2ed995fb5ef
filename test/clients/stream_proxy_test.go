package clients

import (
	"fmt"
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
