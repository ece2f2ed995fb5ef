package clients

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

const (
	handedOver     = "gopush_connections_http_total"
	allocatedBytes = "go_memstats_alloc_bytes_total"
)

// sendInPieces writes each piece of a request separately, and reads the headers of the response.
func sendInPieces(t *testing.T, c *testkit.RawConn, pieces ...string) *http.Response {
	t.Helper()
	c.SetDeadline(time.Now().Add(time.Minute))
	for _, piece := range pieces {
		io.WriteString(c.Conn, piece)
	}
	response, err := http.ReadResponse(c.Reader, nil)
	if err != nil {
		t.Fatalf("%.200q: %v", pieces, err)
	}
	return response
}

func liveHead(body string) string {
	return fmt.Sprintf("POST /v1/live HTTP/1.1\r\nHost: node\r\nContent-Length: %d\r\n\r\n", len(body))
}

// The engine "net" gives every request to net/http, so its responses are the reference.
func TestPagesGetTheSameResponsesWithoutNetHTTP(t *testing.T) {
	testenv.Linux(t, "epoll")
	t.Parallel()
	const origins = "--allowed-origins=https://app.example"
	node, reference := testkit.StartNode(t, origins), testkit.StartNode(t, origins, "--engine=net")

	describe := func(n *testkit.Node, pieces []string) string {
		r := sendInPieces(t, n.DialPublic(), pieces...)
		for _, varying := range []string{"Date", "Gopush-Position"} {
			r.Header.Del(varying)
		}
		var body []byte
		if r.StatusCode != http.StatusOK {
			body, _ = io.ReadAll(r.Body)
		}
		return fmt.Sprintln(r.Proto, r.Status, r.Header, string(body))
	}

	// A new connection for the metrics would count as a handover, and the shared client may open
	// one at any time. So this test has its own.
	client := &http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}}
	defer client.CloseIdleConnections()
	countHandovers := func() float64 {
		response, err := client.Get(node.OpsURL("/metrics"))
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return testkit.SeriesValue(t, handedOver, string(text))
	}

	const get, body = "GET /v1/sub/a HTTP/1.1\r\nHost: node\r\n", `{"subscriptions":[{"keys":["a","b"]}]}`
	long := body + strings.Repeat(" ", 10<<10)
	for _, tt := range []struct {
		handovers float64
		pieces    []string
	}{
		{0, []string{get + "Origin: https://app.example\r\n\r\n"}},
		{0, []string{get + "Origin: https://other.example\r\n\r\n"}},
		{0, []string{get + "Last-Event-ID: never\r\n\r\n"}},
		{0, []string{"GET /v1/sub?key=a&key=b HTTP/1.0\r\nHost: node\r\n\r\n"}},
		{0, []string{"GET /v1/sub/ HTTP/1.1\r\nHost: node\r\n\r\n"}},
		{0, []string{liveHead(body) + body}},
		{0, []string{liveHead(body), body}},
		{0, []string{liveHead("")}},
		{1, []string{liveHead(long), long}},
		{1, []string{get + "\r\n" + get + "\r\n"}},
		{1, []string{get + "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n"}},
		{1, []string{get + "Expect: more\r\n\r\n"}},
		{1, []string{get + "Content-Length : 5\r\n\r\n"}},
		{1, []string{get + "Name: \x01\r\n\r\n"}},
		{1, []string{get + "Host: other\r\n\r\n"}},
		{1, []string{"GET /v1/sub/a HTTP/1.1\r\nHost: a/b\r\n\r\n"}},
		{1, []string{"GET /v1/sub/a HTTP/1.1\r\n\r\n"}},
	} {
		before := countHandovers()
		if got, want := describe(node, tt.pieces), describe(reference, tt.pieces); got != want {
			t.Errorf("%.200q gets\n%swant\n%s", tt.pieces, got, want)
		}
		if got := countHandovers() - before; got != tt.handovers {
			t.Errorf("%.200q has gone to net/http %v times, want %v", tt.pieces, got, tt.handovers)
		}
	}
}

// bytesAllocatedBy returns how many bytes the node allocates while f runs.
func bytesAllocatedBy(n *testkit.Node, f func()) int {
	n.MetricValue(allocatedBytes) // The first report allocates more than later ones.
	first, before := n.MetricValue(allocatedBytes), n.MetricValue(allocatedBytes)
	f()
	return int(n.MetricValue(allocatedBytes) - before - (before - first))
}

func TestTokenOfAPageIsVerifiedOnce(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret="+testkit.JWTSecret, `--namespace=[{"prefix":"team:","subscribe":"token"}]`)
	keys := make([]string, 256)
	for i := range keys {
		keys[i] = fmt.Sprintf("team:%016d", i)
	}
	list, _ := json.Marshal(keys)

	for _, tt := range []struct {
		name, token string
		status      int
	}{
		{"valid", testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, keys...), http.StatusOK},
		{"without the last key", testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour, keys[:255]...), http.StatusForbidden},
		{"expired", testkit.SignCentrifuge(t, testkit.JWTSecret, "", -time.Hour, keys...), http.StatusForbidden},
		{"of another secret", testkit.SignCentrifuge(t, testkit.OtherSecret, "", time.Hour, keys...), http.StatusForbidden},
	} {
		body := fmt.Sprintf(`{"subscriptions":[{"token":%q,"keys":%s}]}`, tt.token, list)
		const pages = 8
		got := bytesAllocatedBy(n, func() {
			for range pages {
				if r := sendInPieces(t, n.DialPublic(), liveHead(body), body); r.StatusCode != tt.status {
					t.Fatalf("a token that is %s gets %s, want %d", tt.name, r.Status, tt.status)
				}
			}
		})
		// The record of each refused key copies the token once, and a verification several times.
		if perKey := got / pages / len(keys); perKey > 2*len(tt.token) {
			t.Errorf("a token that is %s has %d bytes, and the node allocates %d for each key", tt.name, len(tt.token), perKey)
		}
	}
}

func TestDeliveryToPagesWithSeveralKeysLeavesNoGarbage(t *testing.T) {
	testenv.Linux(t, "epoll")
	t.Parallel()
	n := testkit.StartNode(t, "--loops=1")
	pages := make([]*testkit.RawConn, 50)
	for i := range pages {
		pages[i] = n.DialPublic()
		sendInPieces(t, pages[i], "GET /v1/sub?key=a&key=b HTTP/1.1\r\nHost: node\r\nAccept: text/event-stream\r\n\r\n")
	}

	const messages, size = 50, 8000
	got := bytesAllocatedBy(n, func() {
		for i := range messages {
			text := fmt.Sprintf("<%0*d>", size, i)
			n.Push("a", text, "")
			for _, page := range pages {
				if event, err := page.Reader.ReadString('>'); !strings.HasSuffix(event, text) {
					t.Fatalf("message %d arrives as %.200q: %v", i, event, err)
				}
			}
		}
	})
	if each := got / messages / len(pages); each > size/2 {
		t.Errorf("a delivery of %d bytes allocates %d", size, each)
	}
}

// After DNS rebinding, a page has the node's origin, so its GET requests have no header Origin.
func TestReboundPageCannotSubscribe(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		host := strings.Replace(n.Public[0], "127.0.0.1", "other.example", 1)
		status := func(path, host, agent string) int {
			request := fmt.Sprintf("GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: %s\r\n\r\n", path, host, agent)
			return sendInPieces(t, n.DialPublic(), request).StatusCode
		}
		for _, path := range []string{"/v1/sub/a", "/v1/sub?key=a", "/connection/sse", "/v1/stream/a"} {
			if got := status(path, host, "Mozilla/5.0"); got != http.StatusForbidden {
				t.Errorf("a rebound page gets %d for %s, want 403", got, path)
			}
		}
		if program, page := status("/v1/sub/a", host, "curl"), status("/v1/sub/a", n.Public[0], "Mozilla/5.0"); program != 200 || page != 200 {
			t.Errorf("a program gets %d, and a local page %d, want 200", program, page)
		}
	})
}

// A POST request has the header Origin. Its page can pose as a proxy, whose pages are all allowed.
func TestReboundPageCannotPoseAsAProxy(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--jwt.hmac-secret", testkit.JWTSecret}, func(t *testing.T, n *testkit.Node) {
		token := testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)
		host := strings.Replace(n.Public[0], "127.0.0.1", "other.example", 1)
		for path, body := range map[string]string{
			"/v1/live":                `{"subscriptions":[{"keys":["a"],"token":"` + token + `"}]}`,
			"/connection/http_stream": `{"id":1,"connect":{}}`,
		} {
			for origin, want := range map[string]int{"http://" + host: 403, "https://example.com": 200} {
				const format = "POST %s HTTP/1.1\r\nHost: %s\r\nOrigin: %s\r\nX-Forwarded-For: 192.0.2.7\r\nContent-Length: %d\r\n\r\n%s"
				request := fmt.Sprintf(format, path, host, origin, len(body), body)
				if got := sendInPieces(t, n.DialPublic(), request).StatusCode; got != want {
					t.Errorf("a page of %s gets %d for %s, want %d", origin, got, path, want)
				}
			}
		}
	})
}

// Without allowed_origins, every site behind a proxy is allowed, but no site on its own.
func TestProxyOfAnOpenNodeIsNotMistakenForRebinding(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--jwt.hmac-secret", testkit.JWTSecret}, func(t *testing.T, n *testkit.Node) {
		host := strings.Replace(n.Public[0], "127.0.0.1", "host.docker.internal", 1)
		forwarded := "X-Forwarded-For: 192.0.2.7\r\nAuthorization: Bearer " + testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour) + "\r\n"
		for headers, want := range map[string]int{
			forwarded + "Referer: https://example.com/teams/7\r\n": 200,
			"Referer: https://example.com/teams/7\r\n":             403,
			forwarded + "Referer: http://" + host + "/\r\n":        403,
		} {
			request := fmt.Sprintf("GET /v1/sub/a HTTP/1.1\r\nHost: %s\r\nUser-Agent: Mozilla/5.0\r\n%s\r\n", host, headers)
			if got := sendInPieces(t, n.DialPublic(), request).StatusCode; got != want {
				t.Errorf("a request with %q gets %d, want %d", headers, got, want)
			}
		}
	})
}

// Like nginx and Apache by default, the proxy sends the node's name as Host.
func TestPageBehindAProxyIsNotMistakenForRebinding(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--allowed-origins", "https://example.com,null", "--public-without-auth"}, func(t *testing.T, n *testkit.Node) {
		host := strings.Replace(n.Public[0], "127.0.0.1", "host.docker.internal", 1)
		const forwarded = "X-Forwarded-For: 192.0.2.7\r\n"
		for headers, want := range map[string]int{
			"Referer: https://example.com/teams/7\r\n":             200,
			forwarded + "Referer: https://example.com/teams/7\r\n": 200,
			forwarded + "Sec-Fetch-Site: same-origin\r\n":          200, // The site has Referrer-Policy: no-referrer.

			// The script of a rebound page can withhold Referer, and can set X-Forwarded-For.
			"":                                  403,
			forwarded:                           403,
			"Referer: http://" + host + "/\r\n": 403,
			forwarded + "Referer: http://" + host + "/\r\n": 403,
			forwarded + "Sec-Fetch-Site: cross-site\r\n":    403,
		} {
			for _, path := range []string{"/v1/sub/a", "/v1/sub?key=a", "/connection/sse?cf_connect=%7B%22id%22:1,%22connect%22:%7B%7D%7D"} {
				request := fmt.Sprintf("GET %s HTTP/1.1\r\nHost: %s\r\nUser-Agent: Mozilla/5.0\r\n%s\r\n", path, host, headers)
				if got := sendInPieces(t, n.DialPublic(), request).StatusCode; got != want {
					t.Errorf("%s with %q gets %d, want %d", path, headers, got, want)
				}
			}
		}
	})
}
