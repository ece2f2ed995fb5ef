package streams

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
)

func TestConsumerGroupThatPrecedesAStreamReadsIt(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	client := n.RedisClient(t)
	for range 2 { // The second time, the key has had messages.
		if err := client.XGroupCreateMkStream(t.Context(), "answer", "g", "0").Err(); err != nil {
			t.Fatal(err)
		}
		s := create(t, n, "answer")
		s.append(`"one"`)
		read := &redis.XReadGroupArgs{Group: "g", Consumer: "c", Block: time.Millisecond, Streams: []string{"answer", ">"}}
		if got, err := client.XReadGroup(t.Context(), read).Result(); !strings.Contains(fmt.Sprint(got), `"one"`) {
			t.Errorf("XREADGROUP got %v, %v, want the append", got, err)
		}
		expect(t, s.admin("DELETE", ""), http.StatusNoContent, "")
	}
}

func TestDeletingAStreamCausesADeletionNotice(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	s := create(t, n, "answer")
	lines := testkit.OpenStream(t, n.Public[0], "/v1/sub/answer?deletions=1")
	s.awaitSubscribers(1)
	expect(t, s.admin("DELETE", ""), http.StatusNoContent, "")
	for !strings.Contains(lines.Line(), `{"deleted":{"key":"answer"}}`) {
	}
}

func TestCentrifugeReaderGetsOnlyPartsFromTheEnd(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	s := create(t, n, "answer")
	end := s.append("0")
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()
	c, received := &testkit.WireClient{T: t, Conn: conn}, ""
	await := func(text string) {
		t.Helper()
		for !strings.Contains(received, text) {
			_, frame, err := conn.Read(testkit.TimeoutContext(t))
			if err != nil {
				t.Fatalf("got %s and %v, want %s", received, err, text)
			}
			received += string(frame)
		}
	}

	c.Send(c.Command("connect", `{"data":{"gopush_streams":true}}`) + c.Command("subscribe", `{"channel":"answer","data":{"gopush_streams":true}}`))
	await(`"subscribe":`)
	c.Send(c.Command("rpc", `{"method":"gopush.read_stream","data":{"key":"answer","offset":"now"}}`))
	await(`"from":"` + end + `","to":"` + end + `"`)

	s.append("1")
	s.append("2")
	await(`"values":[2]`)
	if !strings.Contains(received, `"values":[1]`) || strings.Contains(received, `"pub":`) {
		t.Errorf("got %s, want each append as a part, and none as a publication", received)
	}
}

func TestLiveReadOfAFullKeyIsRefused(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-subscribers-per-key", "1")
	s := create(t, n, "answer")
	s.follow("")
	if got := n.RequestHeaders("GET", s.path()+"?offset=now&live=sse"); got.StatusCode < http.StatusBadRequest {
		t.Errorf("a second reader gets %s, want a refusal", got.Status)
	}
}
