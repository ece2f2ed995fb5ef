package limits

import (
	"fmt"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// These tests add the cases that the contract test lacks: backends, lists of members, and TLS.

const (
	peakClients = 150
	plannedPeak = 2*32<<20 + 16<<20 // with cache_bytes, as docs/operate/capacity.md says
)

func startPeakNode(t *testing.T, flags ...string) *testkit.Node {
	t.Helper()
	testenv.Slow(t)
	t.Parallel()
	return testkit.StartNodeWith(t, t.TempDir(), testkit.PeakProgram(), append(flags, "--max-memory-bytes", "32MiB")...)
}

func expectPlannedPeak(n *testkit.Node, load func()) {
	n.T.Helper()
	before := n.PeakHeap()
	load()
	n.AwaitQuietHeap()
	growth := n.PeakHeap() - before
	n.T.Logf("the peak of the heap has grown by %d MiB", growth>>20)
	if growth > plannedPeak {
		n.T.Errorf("the node has used more than the planned %d MiB", plannedPeak>>20)
	}
}

func httpRequest(methodAndPath, body string, headers ...string) string {
	headers = append(headers, "Host: localhost", fmt.Sprint("Content-Length: ", len(body)))
	return methodAndPath + " HTTP/1.1\r\n" + strings.Join(headers, "\r\n") + "\r\n\r\n" + body
}

// askAtOnce sends a request with a large answer on many connections, and reads nothing.
func askAtOnce(n *testkit.Node, addr, request string) {
	n.T.Helper()
	if response, body := testkit.Dial(n.T, addr).RoundTrip(request); len(body) < 500_000 {
		n.T.Fatalf("the answer is %s %.200s, want a large one", response.Status, body)
	}
	conns := make([]*testkit.RawConn, peakClients)
	for i := range conns {
		conns[i] = testkit.Dial(n.T, addr)
		defer conns[i].Close()
	}
	expectPlannedPeak(n, func() {
		for _, c := range conns {
			c.Send(request)
		}
	})
}

func TestPeakOfBackendsThatReadLargeMessages(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]string{
		"messages":   httpRequest("GET /v1/keys/k/messages", ""),
		"server API": httpRequest("POST /api/history", `{"channel":"k","limit":1}`),
	} {
		t.Run(name, func(t *testing.T) {
			n := startPeakNode(t)
			n.Push("k", `"`+strings.Repeat("x", 1_000_000)+`"`, "")
			askAtOnce(n, n.Admin[0], request)
		})
	}
}

func TestPeakOfClientsThatListMembers(t *testing.T) {
	n := startPeakNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `[{"prefix":"room:","subscribe":"users","presence":"everybody"}]`)
	for i := range 260 {
		claims := jwt.MapClaims{"sub": fmt.Sprint(i), "exp": 4e9, "info": strings.Repeat("x", 2000)}
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
		if err != nil {
			t.Fatal(err)
		}
		// A subscriber over HTTP stays a member without answering pings.
		member := n.DialPublic()
		member.Send(httpRequest("GET /v1/sub/room:1?token="+token, ""))
		member.Expect("HTTP/1.1 200")
	}
	askAtOnce(n, n.Public[0], httpRequest("GET /v1/presence/room:1?limit=1000", ""))
}

func TestPeakOfLargeBroadcastWithTLS(t *testing.T) {
	cert, key, pool := testkit.SelfSigned(t, t.TempDir())
	n := startPeakNode(t, "--public", testkit.TLSListener("127.0.0.1:0", cert, key, ""))
	for range peakClients {
		n.SubscribeTLS(pool)
	}
	expectPlannedPeak(n, func() { n.Push("k", strings.Repeat("x", 1_000_000), "") })
}

func TestPeakOfClientsThatReadTheLargestAppend(t *testing.T) {
	n := startPeakNode(t)
	url := n.AdminURL("/v1/stream/k")
	testkit.DoHTTP(t, "PUT", url, "", "Content-Type", "text/plain")
	response := testkit.DoHTTP(t, "POST", url, strings.Repeat("x", 3<<20),
		"Content-Type", "text/plain", "Producer-Id", "p", "Producer-Epoch", "0", "Producer-Seq", "0")
	if response.Status != 200 {
		t.Fatalf("the append got %d %s", response.Status, response.Body)
	}
	clients := make([]*testkit.WireClient, peakClients)
	for i := range clients {
		conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/connection/websocket", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.CloseNow()
		c := &testkit.WireClient{T: t, Conn: conn}
		c.Send(c.Command("connect", `{"data":{"gopush_streams":true}}`) + c.Command("subscribe", `{"channel":"k"}`))
		clients[i] = c
	}
	expectPlannedPeak(n, func() {
		for _, c := range clients {
			c.Send(c.Command("rpc", `{"method":"gopush.read_stream","data":{"key":"k"}}`))
		}
		testkit.Eventually(t, "answers wait for their clients", func() bool { return n.MetricValue("gopush_memory_bytes") > 2<<20 })
		testkit.Eventually(t, "no request waits any more", func() bool { return n.MetricValue("gopush_requests_waiting") == 0 })
	})
}

// The request has an invalid lifetime, so the node parses the keys without making a million pushes.
func TestPeakOfRequestWithAMillionKeys(t *testing.T) {
	n := startPeakNode(t)
	var keys strings.Builder
	for i := range 1_000_000 {
		fmt.Fprintf(&keys, "%x,", i)
	}
	expectPlannedPeak(n, func() {
		response := testkit.DoHTTP(t, "POST", n.AdminURL("/1/admin/push/mprivate?expire=x"), `{"m":"1","k":"`+keys.String()+`"}`)
		if !strings.Contains(response.Body, `"ret":65534`) {
			t.Errorf("the push got %.200s", response.Body)
		}
	})
}
