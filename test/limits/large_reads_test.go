package limits

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// With a high max_message_bytes, a read first tries with little memory, and then with more.
func TestReadsReturnMessagesOfAllSizes(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-message-bytes", "16MiB", "--store", "redis", "--redis.address", testkit.StartStore(t).Addr)
	for _, size := range []int{10, 40 << 10, 3 << 20} {
		key, text := fmt.Sprint("k", size), strings.Repeat("x", size)
		payload, stream := `"`+text+`"`, n.AdminURL("/v1/stream/s"+key)
		n.Push(key, payload, "")
		n.Push(key, payload, "")
		testkit.DoHTTP(t, "PUT", stream, text, "Content-Type", "text/plain")
		list := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+key+"/messages"), "")
		for name, got := range map[string]testkit.Response{
			"list":    list,
			"stream":  testkit.DoHTTP(t, "GET", stream, ""),
			"history": testkit.DoHTTP(t, "POST", n.AdminURL("/api/history"), fmt.Sprintf(`{"channel":%q,"limit":1}`, key)),
		} {
			if !strings.Contains(got.Body, text) {
				t.Errorf("the %s lacks the message of %d bytes: %d %.200s", name, size, got.Status, got.Body)
			}
		}
		if hasNext, want := regexp.MustCompile(`"next":"\d`).MatchString(list.Body), size > 1<<20; hasNext != want {
			t.Errorf("the list of two messages of %d bytes has a next page: %t, want %t", size, hasNext, want)
		}
	}
}
