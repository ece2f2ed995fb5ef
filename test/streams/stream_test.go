package streams

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

const jsonType = "application/json"

// stream is a JSON stream on a node.
type stream struct {
	t   *testing.T
	n   *testkit.Node
	key string
}

// create creates a JSON stream. The last arguments are names and values of headers.
func create(t *testing.T, n *testkit.Node, key string, headers ...string) stream {
	t.Helper()
	s := stream{t, n, key}
	expect(t, s.admin("PUT", "", headers...), http.StatusCreated, "")
	return s
}

func (s stream) path() string { return "/v1/stream/" + s.key }

func (s stream) admin(method, body string, headers ...string) testkit.Response {
	s.t.Helper()
	return testkit.DoHTTP(s.t, method, s.n.AdminURL(s.path()), body, append([]string{"Content-Type", jsonType}, headers...)...)
}

func (s stream) public(method, query string, headers ...string) testkit.Response {
	s.t.Helper()
	return testkit.DoHTTP(s.t, method, s.n.PublicURL(s.path()+query), "", headers...)
}

// append appends a body, and returns the offset after it.
func (s stream) append(body string, headers ...string) string {
	s.t.Helper()
	a := s.admin("POST", body, headers...)
	expect(s.t, a, http.StatusNoContent, "")
	return a.Header.Get("Stream-Next-Offset")
}

// follow begins to read Server-Sent Events at the end of the stream.
func (s stream) follow(query string, headers ...string) *testkit.HTTPStream {
	s.t.Helper()
	events := testkit.OpenStream(s.t, s.n.Public[0], s.path()+"?offset=now&live=sse"+query, headers...)
	expectEvent(s.t, events, "control", `"upToDate":true`)
	return events
}

// startPoll sends a long poll on c, and returns when the node has the given number of subscribers.
func (s stream) startPoll(c *testkit.RawConn, query string, subscribers int) {
	s.t.Helper()
	c.Send("GET " + s.path() + "?offset=now&live=long-poll" + query + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
	s.awaitSubscribers(subscribers)
}

func (s stream) awaitSubscribers(count int) {
	s.t.Helper()
	testkit.Eventually(s.t, fmt.Sprint(count, " subscribers"), func() bool {
		return testkit.ParseJSON[struct{ Subscribers int }](s.t, testkit.DoHTTP(s.t, "GET", s.n.AdminURL("/v1/keys/"+s.key), "")).Subscribers == count
	})
}

// receive reads the next response from c.
func receive(c *testkit.RawConn) testkit.Response {
	c.T.Helper()
	r, body := c.RoundTrip("")
	return testkit.Response{Status: r.StatusCode, Header: r.Header, Body: body}
}

// expect checks the status of a response, that its body contains text, and the given headers.
func expect(t *testing.T, a testkit.Response, status int, text string, headers ...string) {
	t.Helper()
	if a.Status != status || !strings.Contains(a.Body, text) {
		t.Fatalf("got %d %.300s, want %d with %q", a.Status, a.Body, status, text)
	}
	for i := 0; i < len(headers); i += 2 {
		if got := a.Header.Get(headers[i]); got != headers[i+1] {
			t.Errorf("%s = %q, want %q", headers[i], got, headers[i+1])
		}
	}
}

// nextEvent returns the next Server-Sent Event, which must have one line of data.
func nextEvent(events *testkit.HTTPStream) (name, data string) {
	line := events.Line()
	for line == ":" {
		line = events.Line()
	}
	return strings.TrimPrefix(line, "event: "), strings.TrimPrefix(events.Line(), "data:")
}

func expectEvent(t *testing.T, events *testkit.HTTPStream, name, text string) {
	t.Helper()
	if got, data := nextEvent(events); got != name || !strings.Contains(data, text) {
		t.Fatalf("got the event %s with %s, want %s with %s", got, data, name, text)
	}
}

// expectEnd checks that the node ends a response without another event.
func expectEnd(t *testing.T, events *testkit.HTTPStream) {
	t.Helper()
	for events.Lines.Scan() {
		if line := events.Lines.Text(); line != "" && line != ":" {
			t.Fatalf("got %q, want the end of the response", line)
		}
	}
	if err := events.Lines.Err(); err != nil {
		t.Fatalf("the response has not ended: %v", err)
	}
}
