package apps

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// TestInboxSpeed logs the figures of bench/README.md. It checks only the answers. The
// loads take turns, so that other work on the machine slows them down equally.
func TestInboxSpeed(t *testing.T) {
	testenv.Repetition(t)
	for _, kind := range []string{"pebble", "postgres"} {
		start := func(binary string) *testkit.Node {
			return testkit.StartNodeWith(t, t.TempDir(), []string{binary}, append(testkit.StoreFlags(t, kind), "--max-stored-per-key", "10000")...)
		}
		old, n := start(server.Released(t)), start(testkit.BinaryPath())
		fillInbox(old, "small", 1000, false)
		fillInbox(n, "small", 1000, true)
		fillInbox(n, "large", 10_000, true)
		measure := func(method, url, body, want string) time.Duration {
			began := time.Now()
			if got := testkit.DoHTTP(t, method, url, body); got.Status != http.StatusOK || !strings.Contains(got.Body, want) {
				t.Fatalf("%s: %d %s, want %s", url, got.Status, got.Body, want)
			}
			return time.Since(began)
		}
		historyAndCount := func(n *testkit.Node) time.Duration {
			return measure("GET", n.AdminURL("/v1/keys/small/messages?reverse=1&limit=20"), "", `"next"`) +
				measure("POST", n.AdminURL("/v1/users/bob/unread"), keysBody("small"), `"unread":1000`)
		}
		var released, plain, small, large []time.Duration
		for range 101 {
			released, plain = append(released, historyAndCount(old)), append(plain, historyAndCount(n))
			small = append(small, measure("GET", inboxURL(n, "small", "ann")+"&limit=20", "", `"unread":800,`))
			large = append(large, measure("GET", inboxURL(n, "large", "ann")+"&limit=20", "", `"unread":8000,`))
		}
		median := func(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)/2] }
		t.Logf("%s: history and count %v in the release, and %v now; inbox of 1,000 messages %v, and of 10,000 messages %v",
			kind, median(released), median(plain), median(small), median(large))
	}
}

// fillInbox stores messages of 100 bytes. If hasMarks is set, Ann reads every fifth of them.
func fillInbox(n *testkit.Node, key string, count int, hasMarks bool) {
	batch := slices.Repeat([]string{fmt.Sprintf(`{"key":%q,"payload":"%098d"}`, key, 0)}, 500)
	for range count / len(batch) {
		answer := testkit.DoHTTP(n.T, "POST", n.AdminURL("/v1/push"), `{"messages":[`+strings.Join(batch, ",")+`]}`)
		var ids []string
		for five := range slices.Chunk(testkit.MessageIDPattern.FindAllString(answer.Body, -1), 5) {
			ids = append(ids, five[0])
		}
		if hasMarks {
			changeInbox(n, key, "ann", markBody("read", ids...))
		}
	}
}
