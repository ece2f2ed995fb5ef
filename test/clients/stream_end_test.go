package clients

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// expectTruncated reads a stream to its end, which must be an error that follows the wanted text.
func expectTruncated(t *testing.T, s *testkit.HTTPStream, want string) {
	t.Helper()
	var rest string
	for s.Lines.Scan() {
		rest += s.Lines.Text() + "\n"
	}
	if !errors.Is(s.Lines.Err(), io.ErrUnexpectedEOF) || !strings.Contains(rest, want) {
		t.Errorf("the stream ends with %q and the error %v, want %q and an unexpected EOF", rest, s.Lines.Err(), want)
	}
}

// Some libraries reconnect only after an error.
func TestEventStreamNeverLooksComplete(t *testing.T) {
	for name, tt := range map[string]struct {
		end  func(n *testkit.Node)
		want string
	}{
		"crash": {(*testkit.Node).Kill, ""},
		"drain": {func(n *testkit.Node) { n.DrainAndWait() }, "event: end\n" + `data: {"end":"draining"`},
		"stop": {func(n *testkit.Node) {
			if err := n.Stop(); err != nil {
				n.T.Error(err)
			}
		}, "event: end\n"},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
				var streams []*testkit.HTTPStream
				for _, query := range []string{"", "&key=other", "&bare=1"} {
					s := testkit.OpenStream(t, n.Public[0], "/v1/sub?key=k"+query, "Accept", testkit.EventStreamType)
					s.ReadStart()
					streams = append(streams, s)
				}
				tt.end(n)
				for _, s := range streams {
					expectTruncated(t, s, tt.want)
				}
			})
		})
	}
}

func TestPostponedEventStreamDoesNotLookComplete(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		n.DrainAndWait()
		// The gateway serves only the first request in place, because the second has long headers.
		for _, cookie := range []string{"a=1", "a=" + strings.Repeat("1", 7000)} {
			s := testkit.OpenStream(t, n.Public[0], "/v1/sub/k?after=5-0", "Accept", testkit.EventStreamType, "Cookie", cookie)
			s.ExpectLine("id: 5-0")
			expectTruncated(t, s, "event: end\n")
		}
	})
}

func TestOnlyDirectEventStreamsOverHTTP11HaveChunks(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--public-without-auth")
	n.Push("k", "1", "")
	const events = "GET /v1/sub/k?after=0 HTTP/1.1\r\nHost: node\r\nAccept: text/event-stream\r\n"
	const poll = `{"subscriptions":[{"keys":["k"],"after":["0"]}],"poll":true}`

	for _, tt := range []struct {
		name, request string
		isChunked     bool
	}{
		{"events", events + "\r\n", true},
		{"nginx", events + "X-Forwarded-For: 192.0.2.1\r\n\r\n", false},
		{"Envoy", events + "x-forwarded-proto: http\r\n\r\n", false},
		{"a CDN", events + "Via: 1.1 cdn\r\n\r\n", false},
		{"HTTP/1.0", "GET /v1/sub/k?after=0 HTTP/1.0\r\nAccept: text/event-stream\r\n\r\n", false},
		{"JSON lines", "GET /v1/sub/k?after=0 HTTP/1.1\r\nHost: node\r\n\r\n", false},
	} {
		p := n.DialPublic()
		p.Send(tt.request)
		var lines []string
		for len(lines) == 0 || !strings.HasSuffix(lines[len(lines)-1], `"msg":1}`+"\n") {
			line, err := p.Reader.ReadString('\n')
			if err != nil {
				t.Fatalf("%s: %v after %q", tt.name, err, lines)
			}
			lines = append(lines, line)
		}
		body := strings.Join(lines[slices.Index(lines, "\r\n")+1:], "")
		if slices.Contains(lines, "Transfer-Encoding: chunked\r\n") != tt.isChunked || strings.Contains(body, "\r") != tt.isChunked {
			t.Errorf("%s: got %q, want chunks: %v", tt.name, lines, tt.isChunked)
		}
	}

	// DoHTTP fails unless the response is complete.
	if r := testkit.DoHTTP(t, "POST", n.PublicURL("/v1/live"), poll); r.Status != http.StatusOK {
		t.Errorf("a live page's poll: %d %s", r.Status, r.Body)
	}
}

// EventSource would reconnect for ever after the status 200.
func TestEventStreamThatIsRefusedForGoodGetsAnErrorStatus(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--allowed-origins=https://app.example")
	got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/sub/k"), "", "Accept", testkit.EventStreamType, "Origin", "https://other.example")
	if got.Status != http.StatusForbidden {
		t.Errorf("got %d %s, want 403", got.Status, got.Body)
	}
}
