package clients

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestLiveScriptIsServedToEveryOrigin(t *testing.T) {
	t.Parallel()
	url := testkit.StartNode(t, "--allowed-origins=https://app.example").PublicURL("/live.js")

	plain := testkit.DoHTTP(t, "GET", url, "", "Origin", "https://other.example", "Accept-Encoding", "gzip;q=0")
	if plain.Status != http.StatusOK || !strings.Contains(plain.Body, `customElements.define("gopush-live"`) || strings.Contains(plain.Body, "\nimport ") {
		t.Fatalf("GET /live.js returns %d, and no self-contained element:\n%.300s", plain.Status, plain.Body)
	}
	for name, want := range map[string]string{
		"Access-Control-Allow-Origin": "*",
		"Cache-Control":               "max-age=3600, stale-while-revalidate=",
		"Content-Type":                "text/javascript",
	} {
		if got := plain.Header.Get(name); !strings.Contains(got, want) {
			t.Errorf("%s is %q, want %q in it", name, got, want)
		}
	}

	if got := testkit.DoHTTP(t, "GET", url, "", "Accept-Encoding", "br, gzip"); got.Header.Get("Content-Encoding") != "gzip" || len(got.Body) > len(plain.Body)/2 {
		t.Errorf("with gzip, the script has %d of %d bytes", len(got.Body), len(plain.Body))
	}
	if got := testkit.DoHTTP(t, "GET", url, "", "If-None-Match", plain.Header.Get("ETag")); got.Status != http.StatusNotModified {
		t.Errorf("a revalidation gets %d, want 304", got.Status)
	}

	limited := testkit.StartNode(t, "--public-protocols=centrifuge")
	if got := testkit.DoHTTP(t, "GET", limited.PublicURL("/live.js"), ""); got.Status != http.StatusNotFound {
		t.Errorf("a listener for Centrifuge responds with %d, want 404", got.Status)
	}
}

// openLive subscribes to the keys a and b with further options. The returned function returns the
// data of the next event, in which message IDs are "ID", or "" at the end of the response.
func openLive(t *testing.T, n *testkit.Node, options string) (next func() string) {
	t.Helper()
	body := strings.NewReader(`{"subscriptions":[{"keys":["a"]},{"keys":["b"]}]` + options + `}`)
	request, _ := http.NewRequestWithContext(testkit.TimeoutContext(t), "POST", n.PublicURL("/v1/live"), body)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { response.Body.Close() })

	lines := bufio.NewScanner(response.Body)
	next = func() string {
		for lines.Scan() {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				return testkit.WithoutIDs(data)
			}
		}
		return ""
	}
	expectLive(t, next, livePosition, `{"ready":true}`)
	return next
}

const livePosition = `{"position":"ID,ID"}`

func expectLive(t *testing.T, next func() string, events ...string) {
	t.Helper()
	for _, want := range events {
		if got := next(); got != want {
			t.Fatalf("the next event is %q, want %q", got, want)
		}
	}
}

func TestLiveRouteMarksTextAndSpreadsCrowds(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	next := openLive(t, n, `,"option_of_a_later_version":1`)

	n.Push("a", `"<p>"`, "")
	expectLive(t, next, `{"id":"ID","key":"a","msg":"<p>","text":true}`)
	n.Push("b", `{"a":NaN}`, "")
	expectLive(t, next, `{"id":"ID","key":"b","msg":"{\"a\":NaN}"}`)

	for range 16 {
		openLive(t, n, "")
	}
	n.Push("a", `{}`, "")
	expectLive(t, next, `{"id":"ID","key":"a","msg":{},"spread":1.28}`)
	expectLive(t, openLive(t, n, ""), `{"crowd":true,"spread":1.28}`)

	// A ping that only flushes does not repeat the notice of the crowd.
	flushed := openLive(t, n, `,"flush":true`)
	expectLive(t, flushed, `{"crowd":true,"spread":1.28}`, livePosition)
	n.Push("b", `{}`, "?tag=kind:order")
	if got := flushed(); !strings.Contains(got, `"key":"b"`) || !strings.Contains(got, `"spread":`) {
		t.Errorf("the next event is %s, want the tagged signal with a spread", got)
	}
}

func TestLiveRouteEndsPollsAndFlushes(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		const signal, end = `{"id":"ID","key":"a","msg":{}}`, `{"end":"peer_closed"}`
		poll, flushed := openLive(t, n, `,"poll":true`), openLive(t, n, `,"flush":true`)

		expectLive(t, openLive(t, n, `,"poll":true,"returning":true`), livePosition, end, "")
		expectLive(t, flushed, livePosition)

		n.Push("a", `{}`, "")
		expectLive(t, poll, signal, livePosition, end, "")
		expectLive(t, flushed, signal, livePosition)
	})
}

func TestLiveRouteExplainsBadBodies(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	subscription := func(fields string) string { return fmt.Sprintf(`{"subscriptions":[{%s}]}`, fields) }
	for _, tt := range []struct{ body, want string }{
		{"", "must be JSON"},
		{"{}", "have 0 keys"},
		{strings.Repeat(" ", 257<<10), "longer than"},
		{subscription(`"keys":"a"`), "must be JSON"},
		{subscription(`"keys":[""]`), "bad_key"},
		{subscription(`"keys":["a","a"]`), "given twice"},
		{subscription(`"keys":["a"],"after":["now"]`), "the ID of a message"},
		{subscription(`"keys":["a"],"after":["1","2"]`), "one for each key"},
		{subscription(`"keys":["a"` + strings.Repeat(`,"a"`, 256) + `]`), "have 257 keys"},
	} {
		got := testkit.DoHTTP(t, "POST", n.PublicURL("/v1/live"), tt.body)
		if got.Status != http.StatusBadRequest || !strings.Contains(got.Body, tt.want) {
			t.Errorf("the body %.60q gets %d %s, want 400 and %q", tt.body, got.Status, got.Body, tt.want)
		}
	}
}

func TestLiveRouteRefusesAnotherOrigin(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--allowed-origins=https://app.example")
	got := testkit.DoHTTP(t, "POST", n.PublicURL("/v1/live"), `{"subscriptions":[{"keys":["a"]}]}`, "Origin", "https://other.example")
	if got.Status != http.StatusForbidden || !strings.Contains(got.Body, `"origin"`) {
		t.Errorf("got %d %s, want 403 with the code origin", got.Status, got.Body)
	}
}
