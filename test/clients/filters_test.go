package clients

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

const filterNamespaces = `[{"prefix":"closed:","filters":false},{"prefix":"cache:","recovery":"cache"}]`

// pushPrices pushes the numbers from first to last with the tags "price" and "ticker", which is A
// for even numbers. It returns those of A whose price is at least 4.
func pushPrices(n *testkit.Node, key string, first, last, padding int) (matching []string) {
	for i := first; i <= last; i++ {
		data := fmt.Sprintf(`"%d%s"`, i, strings.Repeat(" ", padding))
		n.Push(key, data, fmt.Sprintf("?expire=600&tag=ticker:%c&tag=price:%d", 'A'+i%2, i))
		if i%2 == 0 && i >= 4 {
			matching = append(matching, data)
		}
	}
	return matching
}

func TestCentrifugeFilters(t *testing.T) {
	filter := json.RawMessage(`{"op":"and","nodes":[{"key":"ticker","cmp":"in","vals":["A","C"]},{"op":"not","nodes":[{"key":"price","cmp":"lt","val":"4"}]}]}`)
	forEachCentrifugeSDK(t, []string{"--namespace", filterNamespaces}, func(t *testing.T, n *testkit.Node, kind testkit.CentrifugeSDK) {
		key, cache := kind.Name, "cache:"+kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: n.Public[0]})
		for _, channel := range []string{key, cache} {
			c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: channel, Filter: filter})
			c.AwaitSubscribed(channel, 1)
		}
		want := pushPrices(n, key, 1, 11, 0)
		c.ExpectMessages(key, want...)

		// The backlogs have no match, fit into the answer, and need several pages.
		var newest []string
		for i, missed := range []struct{ first, last, padding int }{{13, 13, 0}, {14, 19, 0}, {20, 41, 10_000}} {
			c.Do(testkit.CentrifugeRequest{Do: "disconnect"})
			c.Next("disconnected", "")
			want = append(want, pushPrices(n, key, missed.first, missed.last, missed.padding)...)
			matching := pushPrices(n, cache, missed.first, missed.last, missed.padding)
			newest = append(newest, matching[max(len(matching)-1, 0):]...)
			c.Do(testkit.CentrifugeRequest{Do: "reconnect"})
			c.AwaitSubscribed(key, i+2)
			c.AwaitSubscribed(cache, i+2)
			if e := c.EventsOf("subscribed", key)[i+1]; !e.Recovered {
				t.Errorf("filtered messages caused a gap: %s", e.Line)
			}
			c.ExpectMessages(key, want...)
			c.ExpectMessages(cache, newest...)
		}

		deep := strings.Repeat(`{"op":"not","nodes":[`, 8) + `{"key":"a","cmp":"eq","val":"b"}` + strings.Repeat("]}", 8)
		for channel, bad := range map[string]struct{ filter, cause string }{
			"closed:1":  {string(filter), "filters = false"},
			"deep":      {deep, "8 levels"},
			"malformed": {`{"key":"a","cmp":"eq"}`, "needs val"},
			"large":     {`{"key":"a","cmp":"eq","val":"` + strings.Repeat("x", 20_000) + `"}`, "16384 bytes"},
		} {
			c.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: channel, Filter: json.RawMessage(bad.filter)})
			if e := c.Next("unsubscribed", channel); e.Code != 107 || !strings.Contains(e.Reason, bad.cause) {
				t.Errorf("%s: %s, want error 107 with %q", channel, e.Line, bad.cause)
			}
		}
	})
}

func TestStreamFilters(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", filterNamespaces)
	query := url.Values{"filter": {"ticker=A,C", "price>=4"}}.Encode()
	missed := pushPrices(n, "a", 1, 21, 10_000)
	lines := testkit.OpenStream(t, n.Public[0], "/v1/sub/a?after=0&"+query)
	events := testkit.OpenStream(t, n.Public[0], "/v1/sub?key=a&key=b&"+query, "Accept", testkit.EventStreamType)
	events.ReadStart()
	live := pushPrices(n, "a", 22, 27, 0)
	for _, data := range append(missed, live...) {
		lines.Expect("a", data)
	}
	for _, data := range live {
		if id := events.Line(); !strings.HasPrefix(id, "id: ") {
			t.Fatalf("got %q, want the ID of an event", id)
		}
		events.Expect("a", data)
	}
	for path, cause := range map[string]string{
		"/v1/sub/closed:1?" + query:          "filters = false",
		"/v1/sub/a?filter=":                  "names no tag",
		"/v1/sub/a?filter=price%3Ecostly":    "not a number",
		"/v1/sub/a?filter=ticker=A,price=12": "its own parameter",
	} {
		if a := testkit.DoHTTP(t, "GET", "http://"+n.Public[0]+path, ""); a.Status != 400 || !strings.Contains(a.Body, cause) {
			t.Errorf("GET %s: %d %s, want 400 with %q", path, a.Status, a.Body, cause)
		}
	}
}
