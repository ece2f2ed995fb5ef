package streams

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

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
