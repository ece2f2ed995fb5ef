package limits

import (
	"net/http"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// http_idle_timeout applies to all HTTP connections, whether an event loop serves them (plain
// pushes) or net/http does. Its default is longer than this test waits.
func TestIdleHTTPConnectionsAreClosed(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--http-idle-timeout", "1s")
	for _, request := range []string{
		"POST /v1/push/k?expire=0 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1",
		"GET /v1/keys/k HTTP/1.1\r\nHost: localhost\r\n\r\n",
	} {
		p := testkit.Dial(t, n.Admin[0])
		if resp, body := p.RoundTrip(request); resp.StatusCode != http.StatusOK || resp.Close {
			t.Errorf("%.20q is answered %s %s, close %v; want 200 and the connection to stay", request, resp.Status, body, resp.Close)
		}
		p.ExpectEnd("")
	}
}
