package limits

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestEventLoopsServePushesOfThePublicAPI(t *testing.T) {
	t.Parallel()
	long, short, reader := strings.Repeat("l", 32), strings.Repeat("s", 31), strings.Repeat("r", 32)
	n := testkit.StartNode(t, "--public-api", "--api-keys", "long:"+long, "--api-keys", "short:"+short, "--api-keys-read", "reader:"+reader)
	push := func(c *testkit.RawConn, path, secret string, want int) {
		t.Helper()
		request := httpRequest("POST "+path, `{"messages":[{"key":"k","payload":1}]}`, "Authorization: Bearer "+secret)
		if response, body := c.RoundTrip(request); response.StatusCode != want {
			t.Errorf("POST %s with the API key %q got %s %s, want %d", path, secret, response.Status, body, want)
		}
	}
	expectInLoop := func(want float64) {
		t.Helper()
		if got := n.MetricValue("gopush_http_loop_requests_total"); got != want {
			t.Errorf("event loops have served %v pushes, want %v", got, want)
		}
	}
	// Each refusal follows an accepted push, so an event loop has read it first.
	var c *testkit.RawConn
	for _, refusal := range []struct {
		path, secret string
		status       int
	}{
		{"/backend/v1/push", "", 401},
		{"/backend/v1/push", short, 401},
		{"/backend/v1/push", reader, 403},
		{"/backend/v1/stream/k", short, 401},
		{"/backend/1/admin/push/private?key=k&expire=0", long, 404},
		{"/v1/push", long, 404},
	} {
		c = n.DialPublic()
		push(c, "/backend/v1/push", long, 200)
		push(c, refusal.path, refusal.secret, refusal.status)
	}
	expectInLoop(6)
	for range 10 { // The connection returns from net/http after eight pushes.
		push(c, "/backend/v1/push", long, 200)
	}
	expectInLoop(8)
}
