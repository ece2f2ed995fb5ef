package test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// httpStream is a response of GET /v1/sub that is read line by line.
type httpStream struct {
	t      *testing.T
	header http.Header
	lines  *bufio.Scanner
}

// streamMessage is a line of a stream, or the data of an event.
type streamMessage struct {
	ID, Key, First, End string
	Msg                 json.RawMessage
	Gap                 bool
}

// openStream subscribes with a GET request for path at addr. headers lists alternating names and
// values.
func openStream(t *testing.T, addr, path string, headers ...string) *httpStream {
	t.Helper()
	return openStreamFor(t, waitTimeout, addr, path, headers...)
}

// openStreamFor is like openStream, but closes the stream after the given time.
func openStreamFor(t *testing.T, timeout time.Duration, addr, path string, headers ...string) *httpStream {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(resp.Body)
		t.Fatalf("GET %s: %s %s", path, resp.Status, text)
	}
	s := &httpStream{t: t, header: resp.Header, lines: bufio.NewScanner(resp.Body)}
	s.lines.Buffer(nil, 4<<20)
	time.AfterFunc(timeout, func() { resp.Body.Close() })
	return s
}

// line returns the next line that is not empty.
func (s *httpStream) line() string {
	s.t.Helper()
	for s.lines.Scan() {
		if s.lines.Text() != "" {
			return s.lines.Text()
		}
	}
	s.t.Fatalf("the stream has ended: %v", s.lines.Err())
	return ""
}

func (s *httpStream) next() (m streamMessage) {
	s.t.Helper()
	s.read(s.line(), &m)
	return m
}

// read decodes the message in line into m.
func (s *httpStream) read(line string, m *streamMessage) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(strings.TrimPrefix(line, "data: ")), m); err != nil {
		s.t.Fatalf("%q is no message: %v", line, err)
	}
}

func (s *httpStream) expect(key, msg string) (id string) {
	s.t.Helper()
	m := s.next()
	if m.Key != key || string(m.Msg) != msg {
		s.t.Fatalf("got %+v with %s, want %s of key %q", m, m.Msg, msg, key)
	}
	return m.ID
}

func (s *httpStream) expectLine(want string) {
	s.t.Helper()
	if got := s.line(); got != want {
		s.t.Fatalf("got %q, want %q", got, want)
	}
}

// readStart reads the start of an event stream, which is the retry time and the position event. It
// returns the ID of that event.
func (s *httpStream) readStart() (id string) {
	s.t.Helper()
	if retry := s.line(); !strings.HasPrefix(retry, "retry: ") {
		s.t.Fatalf("an event stream begins with %q, want when to connect again", retry)
	}
	id = strings.TrimPrefix(s.line(), "id: ")
	s.expectLine("event: position")
	s.expectLine(`data: {"position":"` + id + `"}`)
	return id
}

func (s *httpStream) expectEnd() {
	s.t.Helper()
	if s.lines.Scan() && s.lines.Text() != "" {
		s.t.Fatalf("got %q, want the end", s.lines.Text())
	}
}

func TestStreamOfLines(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		n.push("k", `"before"`, "")
		s := openStream(t, n.public[0], "/v1/sub/k")
		if got := s.header.Get("Content-Type"); got != "application/x-ndjson" {
			t.Errorf("Content-Type is %q", got)
		}
		n.push("k", "{\n  \"a\": [1,\r\n 2]\n}", "")
		first := s.expect("k", `{"a":[1,2]}`)
		n.push("k", "text\nof two lines", "?expire=0")
		s.expect("k", `"text\nof two lines"`)
		n.push("k", `"last"`, "")
		last := s.expect("k", `"last"`)

		after := openStream(t, n.public[0], "/v1/sub/k?after="+first)
		after.expect("k", `"last"`)
		all := openStream(t, n.public[0], "/v1/sub?key=k&after=0")
		all.expect("k", `"before"`)
		all.expect("k", `{"a":[1,2]}`)
		all.expect("k", `"last"`)
		nothing := openStream(t, n.public[0], "/v1/sub/k?after="+last)
		n.push("k", `"live"`, "?expire=0")
		for _, s := range []*httpStream{s, after, all, nothing} {
			s.expect("k", `"live"`)
		}
	})
}

func TestStreamOfEvents(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--max-stored-per-key", "3")
	events := []string{"Accept", "text/event-stream"}
	s := openStream(t, n.public[0], "/v1/sub/k", events...)
	position := s.readStart()
	for i := range 5 {
		n.push("k", fmt.Sprint(i), "")
		id := strings.TrimPrefix(s.line(), "id: ")
		if got := s.expect("k", fmt.Sprint(i)); got != id {
			t.Errorf("the event's id is %q, its message's %q", id, got)
		}
	}
	s = openStream(t, n.public[0], "/v1/sub/k?after=0", append(events, "Last-Event-ID", position)...)
	if got := s.readStart(); got != position {
		t.Errorf("the stream goes on at %q, want %q", got, position)
	}
	s.expectLine("event: gap")
	if m := s.next(); !m.Gap || m.Key != "k" || m.First == "" {
		t.Errorf("got %+v, want a gap", m)
	}
	for i := 2; i < 5; i++ {
		s.line()
		s.expect("k", fmt.Sprint(i))
	}
	n.push("k", "5", "")
	middle := n.history("k", "").Messages[1]
	doHTTP(t, "DELETE", n.adminURL("/v1/keys/k/messages?id="+middle.ID), "")
	s = openStream(t, n.public[0], "/v1/sub/k?after="+n.history("k", "").Messages[0].ID, events...)
	s.readStart()
	s.expectLine("event: gap")
	s.next()
	s.line()
	s.expect("k", "5")
	n.deleteMessages("k")
	s = openStream(t, n.public[0], "/v1/sub/k", append(events, "Last-Event-ID", position)...)
	s.readStart()
	s.expectLine("event: gap")
}

// On a stream with several keys, the messages of each key are in order. A client that reconnects
// with the ID of an event resumes exactly after that event.
func TestStreamOfSeveralKeys(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	const path = "/v1/sub?key=a&key=b%2Fc&key=d"
	s := openStream(t, n.public[0], path, "Accept", "text/event-stream")
	id := s.readStart()
	want := map[string]int{}
	for i := range 300 {
		key := []string{"a", "b%2Fc", "d"}[rand.IntN(3)]
		n.push(key, fmt.Sprint(i), "")
		if rand.IntN(20) == 0 {
			s = openStream(t, n.public[0], path, "Accept", "text/event-stream", "Last-Event-ID", id)
			if got := s.readStart(); got != id {
				t.Fatalf("the stream goes on at %q, want %q", got, id)
			}
		}
		id = strings.TrimPrefix(s.line(), "id: ")
		m := s.next()
		if string(m.Msg) != fmt.Sprint(i) {
			t.Fatalf("got %s of %q, want %d", m.Msg, m.Key, i)
		}
		want[m.Key]++
	}
	if len(want) != 3 {
		t.Errorf("got messages of %v, want three keys", want)
	}
}

// Fifty keys on one connection catch up in turns, within that connection's memory limit, while some
// of them receive new messages. Each message arrives once and in the order of its key.
func TestFiftyKeysCatchUpTogether(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	const keys, stored, live = 50, 100, 400
	payload := strings.Repeat("x", 1000)
	var query strings.Builder
	var pushing sync.WaitGroup
	for k := range keys {
		fmt.Fprintf(&query, "&key=k%d", k)
		pushing.Go(func() {
			for i := range stored {
				if err := n.tryPush(fmt.Sprint("k", k), fmt.Sprintf(`[%d,%q]`, i, payload), ""); err != nil {
					t.Error(err)
				}
			}
		})
	}
	pushing.Wait()
	s := openStream(t, n.public[0], "/v1/sub?after=0"+query.String())
	pushing.Go(func() {
		for i := range live {
			if err := n.tryPush(fmt.Sprint("k", i%2), fmt.Sprintf(`[%d,%q]`, stored+i/2, payload), ""); err != nil {
				t.Error(err)
			}
		}
	})
	defer pushing.Wait()
	next := map[string]int{}
	for range keys*stored + live {
		m := s.next()
		if want := fmt.Sprintf("[%d,", next[m.Key]); !strings.HasPrefix(string(m.Msg), want) {
			t.Fatalf("got %.40s of %q, want %s", m.Msg, m.Key, want)
		}
		next[m.Key]++
	}
	if len(next) != keys {
		t.Errorf("got messages of %d keys, want %d", len(next), keys)
	}
}

// Each key of a stream needs its own token. Revoking one token ends only the subscription to that
// key.
func TestStreamsNeedTokens(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--auth", "token")
	n.registerToken("a", `{"token":"ta"}`)
	n.registerToken("b", `{"token":"tb"}`)
	for _, tt := range []struct{ path, bearer string }{
		{"/v1/sub/a", ""}, {"/v1/sub/a?token=tb", ""}, {"/v1/sub/a", "tb"}, {"/v1/sub?key=a&key=b&token=ta", ""}, {"/v1/sub/none", "ta"},
	} {
		r, _ := http.NewRequest(http.MethodGet, n.publicURL(tt.path), nil)
		if tt.bearer != "" {
			r.Header.Set("Authorization", "Bearer "+tt.bearer)
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if resp.StatusCode != http.StatusForbidden || !strings.Contains(string(text), `"code":"token"`) {
			t.Errorf("%s with %q: %s %s, want 403", tt.path, tt.bearer, resp.Status, text)
		}
	}
	alone := openStream(t, n.public[0], "/v1/sub/a", "Authorization", "Bearer ta")
	both := openStream(t, n.public[0], "/v1/sub?key=a&key=b&token=ta&token=tb")
	n.push("a", "1", "")
	alone.expect("a", "1")
	both.expect("a", "1")
	n.revokeTokens("a", `{"token":"ta"}`, `{"closed":2,"revoked":1}`)
	if m := alone.next(); m.End != "kicked" || m.Key != "" {
		t.Errorf("got %+v, want the end", m)
	}
	alone.expectEnd()
	if m := both.next(); m.End != "kicked" || m.Key != "a" {
		t.Errorf("got %+v, want the end of a", m)
	}
	n.push("a", "2", "")
	n.push("b", "3", "")
	both.expect("b", "3")
	n.revokeTokens("b", `{"token":"tb"}`, `{"closed":1,"revoked":1}`)
	if m := both.next(); m.End != "kicked" || m.Key != "" {
		t.Errorf("got %+v, want the end", m)
	}
	both.expectEnd()
}

// A browser's EventSource gives up after an error status. So a key with too many subscribers gets
// status 200 and a stream that ends with the reason, which lets the browser retry.
func TestStreamOverSubscriberLimitCanRetry(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--max-subscribers-per-key", "1")
	openStream(t, n.public[0], "/v1/sub/k")
	eventually(t, "the first is subscribed", func() bool {
		return strings.Contains(doHTTP(t, "GET", n.adminURL("/v1/keys/k"), "").body, `"subscribers":1`)
	})
	s := openStream(t, n.public[0], "/v1/sub/k")
	if m := s.next(); m.End != "max_subscribers_per_key" {
		t.Errorf("got %+v, want the end", m)
	}
	s.expectEnd()
}

func TestStreamsObeyTheLimitOfSubscriptions(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--max-subscriptions-per-connection", "2")
	openStream(t, n.public[0], "/v1/sub?key=a&key=b")
	a := doHTTP(t, "GET", n.publicURL("/v1/sub?key=a&key=b&key=c"), "")
	if a.status != http.StatusBadRequest || !strings.Contains(a.body, "max_subscriptions_per_connection") {
		t.Errorf("three keys are answered with %d %s, want 400 with the name of the setting", a.status, a.body)
	}
}

func TestStreamsRejectInvalidParameters(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	fifty := strings.Repeat("&key=k", 51)
	for path, want := range map[string]string{
		"/v1/sub":                                   "0 keys",
		"/v1/sub?" + fifty[1:]:                      "51 keys",
		"/v1/sub/a?key=b":                           "in the path",
		"/v1/sub?key=a&key=a":                       "twice",
		"/v1/sub/a?since=1":                         "unknown parameter",
		"/v1/sub/a?after=yesterday":                 "ID of a message",
		"/v1/sub?key=a&key=b&after=1":               "",
		"/v1/sub?key=a&key=b&key=c&after=1&after=2": "one for each key",
		"/v1/sub/%00":                               "control character",
		"/v1/sub/" + strings.Repeat("k", 300):       "max_key_bytes",
	} {
		if want == "" {
			openStream(t, n.public[0], path)
			continue
		}
		if a := doHTTP(t, "GET", n.publicURL(path), ""); a.status != http.StatusBadRequest || !strings.Contains(a.body, want) {
			t.Errorf("GET %.60s: %d %s, want 400 that says %q", path, a.status, a.body, want)
		}
	}
}

// A connection that has served another HTTP request can then open a stream.
func TestStreamOnReusedConnection(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	p := dial(t, n.public[0])
	p.send("GET /1/time/get HTTP/1.1\r\nHost: h\r\n\r\nGET /v1/sub/k HTTP/1.1\r\nHost: h\r\n\r\n")
	eventually(t, "it is subscribed", func() bool {
		return strings.Contains(doHTTP(t, "GET", n.adminURL("/v1/keys/k"), "").body, `"subscribers":1`)
	})
	n.push("k", `"here"`, "")
	for {
		line, err := p.reader.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(line, `"msg":"here"`) {
			return
		}
	}
}
