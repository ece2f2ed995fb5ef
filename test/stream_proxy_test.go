package test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/testenv"
)

// Messages arrive without delay through proxies with a basic configuration. An idle connection
// survives the proxies' timeouts.
func TestStreamsThroughProxies(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	var streams []proxiedStream
	for name, run := range map[string]func(addr string){
		"nginx": func(addr string) {
			runNginx(t, t.TempDir(), fmt.Sprintf("access_log off;\nserver {\n listen %s;\n location / { proxy_pass http://%s; proxy_read_timeout 30s; }\n}\n", addr, n.public[0]), addr)
		},
		"haproxy": func(addr string) {
			runHAProxy(t, fmt.Sprintf("defaults\n mode http\n timeout connect 5s\n timeout client 30s\n timeout server 30s\nlisten web\n bind %s\n server s %s\n", addr, n.public[0]), addr)
		},
	} {
		addr := testenv.FreeAddress(t)
		run(addr)
		for _, accept := range []string{"text/event-stream", "*/*"} {
			key := strings.NewReplacer("/", "", "*", "").Replace(name + accept)
			s := proxiedStream{openStreamFor(t, 2*time.Minute, addr, "/v1/sub/"+key, "Accept", accept), key, accept}
			n.push(key, "1", "")
			s.expect(t, "1")
			streams = append(streams, s)
		}
	}
	for _, s := range streams { // The streams are all idle at the same time, so the waits overlap.
		s.outliveTimeouts(t)
		n.push(s.key, "2", "")
		s.expect(t, "2")
	}
}

// proxiedStream is a stream that a client reads through a proxy.
type proxiedStream struct {
	*httpStream
	key, accept string
}

// expect checks that the next message has the payload want.
func (s proxiedStream) expect(t *testing.T, want string) {
	t.Helper()
	line := s.line()
	for !strings.Contains(line, `"msg"`) {
		line = s.line()
	}
	var m streamMessage
	if s.read(line, &m); string(m.Msg) != want {
		t.Fatalf("%s: got %+v, want %s", s.key, m, want)
	}
}

// outliveTimeouts waits for two pings. The second arrives after the proxies' timeouts would have
// expired.
func (s proxiedStream) outliveTimeouts(t *testing.T) {
	t.Helper()
	for pings := 0; pings < 2; {
		if !s.lines.Scan() {
			t.Fatalf("%s: the connection was closed after %d pings: %v", s.key, pings, s.lines.Err())
		}
		if text := s.lines.Text(); text == ":" || text == "" && s.accept == "*/*" {
			pings++
		}
	}
}
