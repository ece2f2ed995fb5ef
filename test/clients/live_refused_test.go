package clients

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// startFullNode starts a node that refuses every stored message.
func startFullNode(t *testing.T) (n *testkit.Node, refuse func(key string)) {
	n = testkit.StartNode(t, "--store", "pebble", "--min-free-bytes", "1PiB", "--max-message-bytes", "1KiB")
	return n, func(key string) {
		t.Helper()
		if got := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/"+key+"?replace=changed"), "{}"); got.Status < http.StatusInternalServerError {
			t.Fatalf("a signal gets the status %d, want a failure of the store", got.Status)
		}
	}
}

func TestRefusedSignalMakesItsPagesRefresh(t *testing.T) {
	t.Parallel()
	n, refuse := startFullNode(t)
	const gap, end = `{"gap":true,"key":"b","first":"ID"}`, `{"end":"peer_closed"}`
	stream, poll := openLive(t, n, ""), openLive(t, n, `,"poll":true`)
	other := testkit.OpenStream(t, n.Public[0], "/v1/sub/b")

	// A mistake of the caller says nothing about the data of a page.
	testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/a"), strings.Repeat("1", 2000))
	testkit.DoHTTP(t, "POST", n.PublicURL("/v1/push/a"), "{}")
	refuse("another-key")
	refuse("b")
	expectLive(t, stream, livePosition, gap)
	expectLive(t, poll, livePosition, gap, end, "")

	n.Push("b", `"unstored"`, "?expire=0")
	expectLive(t, stream, `{"id":"ID","key":"b","msg":"unstored","text":true}`)
	other.Expect("b", `"unstored"`) // A subscriber that is no page gets no notice.
}

func TestSignalThatIsRefusedDuringAnOutageReachesAllNodes(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: []string{"--store-timeout", "1s"}})
	var pages []func() string
	for _, m := range c.Members {
		pages = append(pages, openLive(t, m.Node, ""))
	}

	// A page that still reads its missed messages would be closed when the store fails.
	for _, key := range []string{"a", "b"} {
		c.Members[0].Push(key, "{}", "")
		for _, page := range pages {
			expectLive(t, page, `{"id":"ID","key":"`+key+`","msg":{}}`)
		}
	}

	c.Store.Kill()
	defer c.Store.MustRestart()
	if err := c.Members[0].TryPush("b", "{}", "?replace=changed"); err == nil {
		t.Fatal("a signal succeeds without the store")
	}
	for _, page := range pages {
		expectLive(t, page, livePosition, `{"gap":true,"key":"b","first":"ID"}`)
	}
}
