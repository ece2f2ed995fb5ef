package test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// Messages come at once through proxies that are set up as their manuals begin, and a connection outlives their time-outs while nothing is pushed.
func TestStreamsThroughProxies(t *testing.T) {
	t.Parallel()
	n := serve(t)
	var streams []proxiedStream
	for name, run := range map[string]func(addr string){
		"nginx": func(addr string) {
			runNginx(t, t.TempDir(), fmt.Sprintf("access_log off;\nserver {\n listen %s;\n location / { proxy_pass http://%s; proxy_read_timeout 30s; }\n}\n", addr, n.public[0]), addr)
		},
		"haproxy": func(addr string) {
			runHAProxy(t, fmt.Sprintf("defaults\n mode http\n timeout connect 5s\n timeout client 30s\n timeout server 30s\nlisten web\n bind %s\n server s %s\n", addr, n.public[0]), addr)
		},
	} {
		addr := freeAddress(t)
		run(addr)
		for _, accept := range []string{"text/event-stream", "*/*"} {
			key := strings.NewReplacer("/", "", "*", "").Replace(name + accept)
			s := proxiedStream{openStreamFor(t, 2*time.Minute, addr, "/v1/sub/"+key, "Accept", accept), key, accept}
			n.push(key, "1", "")
			s.expect(t, "1")
			streams = append(streams, s)
		}
	}
	for _, s := range streams { // all wait at the same time
		s.outliveTimeouts(t)
		n.push(s.key, "2", "")
		s.expect(t, "2")
	}
}

// proxiedStream is what a client gets through a proxy.
type proxiedStream struct {
	*openedStream
	key, accept string
}

// expect takes the next message.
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

// outliveTimeouts waits for two pings: the second comes later than the time-outs of the proxies.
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
