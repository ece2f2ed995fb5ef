package node

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

// Pipelined requests are answered in order, whether or not they are plain pushes, and their
// messages are delivered in that order.
func TestPipelinedRequests(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		const pushes = 300
		subscriber, backend := n.Subscribe("k", "", "1"), testkit.Dial(t, n.Admin[0])
		var all strings.Builder
		for i := range pushes {
			fmt.Fprintf(&all, "POST /v1/push/k?expire=%d HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\n%d", i%2*60, 100+i)
		}
		all.WriteString("DELETE /v1/keys/k/messages HTTP/1.1\r\nHost: localhost\r\n\r\n")
		all.WriteString("POST /v1/push/k?expire=0 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 3\r\n\r\n999")
		backend.Send(all.String())

		answers, last := bufio.NewReader(backend), int64(0)
		for i := range pushes + 2 {
			resp, err := http.ReadResponse(answers, nil)
			if err != nil {
				t.Fatalf("answer %d: %v", i, err)
			}
			var got struct {
				ID      string
				Deleted int
			}
			if err := json.NewDecoder(resp.Body).Decode(&got); err != nil || resp.StatusCode != 200 {
				t.Fatalf("answer %d is %s: %v", i, resp.Status, err)
			}
			if i == pushes {
				if got.Deleted != pushes/2 {
					t.Errorf("%d stored messages were deleted after %d pushes, want half", got.Deleted, pushes)
				}
				continue
			}
			id, err := message.ParseID(got.ID)
			if err != nil || id <= last {
				t.Fatalf("answer %d has the id %s, %v; the one before is ID %d", i, got.ID, err, last)
			}
			last = id
		}
		for i := range pushes {
			if got := subscriber.ReadMessage(); !strings.HasPrefix(got, fmt.Sprintf(`{"msg":%d,`, 100+i)) {
				t.Fatalf("message %d is %s", i, got)
			}
		}
		if got := n.MetricValue("gopush_http_loop_requests_total"); got != pushes {
			t.Errorf("loops served %v requests, want %d", got, pushes)
		}
		if got := n.MetricValue("gopush_connections_http_total"); got < 1 {
			t.Errorf("%v connections were handed to net/http, want the backend's", got)
		}
	})
}
