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

// HTTPStream is a response of GET /v1/sub that is read line by line.
type HTTPStream struct {
	t      *testing.T
	Header http.Header
	Lines  *bufio.Scanner
}

// StreamMessage is a line of a stream, or the data of an event.
type StreamMessage struct {
	ID, Key, First, End string
	Msg                 json.RawMessage
	Gap                 bool
}

// OpenStream subscribes with a GET request for path at addr. headers lists alternating names and
// values.
func OpenStream(t *testing.T, addr, path string, headers ...string) *HTTPStream {
	t.Helper()
	return OpenStreamFor(t, WaitTimeout, addr, path, headers...)
}

// OpenStreamFor is like OpenStream, but closes the stream after the given time.
func OpenStreamFor(t *testing.T, timeout time.Duration, addr, path string, headers ...string) *HTTPStream {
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
	s := &HTTPStream{t: t, Header: resp.Header, Lines: bufio.NewScanner(resp.Body)}
	s.Lines.Buffer(nil, 4<<20)
	time.AfterFunc(timeout, func() { resp.Body.Close() })
	return s
}

// Line returns the next line that is not empty.
func (s *HTTPStream) Line() string {
	s.t.Helper()
	for s.Lines.Scan() {
		if s.Lines.Text() != "" {
			return s.Lines.Text()
		}
	}
	s.t.Fatalf("the stream has ended: %v", s.Lines.Err())
	return ""
}

func (s *HTTPStream) Next() (m StreamMessage) {
	s.t.Helper()
	s.Read(s.Line(), &m)
	return m
}

// Read decodes the message in line into m.
func (s *HTTPStream) Read(line string, m *StreamMessage) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(strings.TrimPrefix(line, "data: ")), m); err != nil {
		s.t.Fatalf("%q is no message: %v", line, err)
	}
}

func (s *HTTPStream) Expect(key, msg string) (id string) {
	s.t.Helper()
	m := s.Next()
	if m.Key != key || string(m.Msg) != msg {
		s.t.Fatalf("got %+v with %s, want %s of key %q", m, m.Msg, msg, key)
	}
	return m.ID
}

func (s *HTTPStream) ExpectLine(want string) {
	s.t.Helper()
	if got := s.Line(); got != want {
		s.t.Fatalf("got %q, want %q", got, want)
	}
}

// ReadStart reads the start of an event stream, which is the retry time and the position event. It
// returns the ID of that event.
func (s *HTTPStream) ReadStart() (id string) {
	s.t.Helper()
	if retry := s.Line(); !strings.HasPrefix(retry, "retry: ") {
		s.t.Fatalf("an event stream begins with %q, want when to connect again", retry)
	}
	id = strings.TrimPrefix(s.Line(), "id: ")
	s.ExpectLine("event: position")
	s.ExpectLine(`data: {"position":"` + id + `"}`)
	return id
}

func (s *HTTPStream) ExpectEnd() {
	s.t.Helper()
	if s.Lines.Scan() && s.Lines.Text() != "" {
		s.t.Fatalf("got %q, want the end", s.Lines.Text())
	}
}

func TestStreamOfLines(t *testing.T) {
	ForEachEngine(t, nil, func(t *testing.T, n *Node) {
		n.Push("k", `"before"`, "")
		s := OpenStream(t, n.Public[0], "/v1/sub/k")
		if got := s.Header.Get("Content-Type"); got != "application/x-ndjson" {
			t.Errorf("Content-Type is %q", got)
		}
		n.Push("k", "{\n  \"a\": [1,\r\n 2]\n}", "")
		first := s.Expect("k", `{"a":[1,2]}`)
		n.Push("k", "text\nof two lines", "?expire=0")
		s.Expect("k", `"text\nof two lines"`)
		n.Push("k", `"last"`, "")
		last := s.Expect("k", `"last"`)

		after := OpenStream(t, n.Public[0], "/v1/sub/k?after="+first)
		after.Expect("k", `"last"`)
		all := OpenStream(t, n.Public[0], "/v1/sub?key=k&after=0")
		all.Expect("k", `"before"`)
		all.Expect("k", `{"a":[1,2]}`)
		all.Expect("k", `"last"`)
		nothing := OpenStream(t, n.Public[0], "/v1/sub/k?after="+last)
		n.Push("k", `"live"`, "?expire=0")
		for _, s := range []*HTTPStream{s, after, all, nothing} {
			s.Expect("k", `"live"`)
		}
	})
}

func TestStreamOfEvents(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--max-stored-per-key", "3")
	events := []string{"Accept", "text/event-stream"}
	s := OpenStream(t, n.Public[0], "/v1/sub/k", events...)
	position := s.ReadStart()
	for i := range 5 {
		n.Push("k", fmt.Sprint(i), "")
		id := strings.TrimPrefix(s.Line(), "id: ")
		if got := s.Expect("k", fmt.Sprint(i)); got != id {
			t.Errorf("the event's id is %q, its message's %q", id, got)
		}
	}
	s = OpenStream(t, n.Public[0], "/v1/sub/k?after=0", append(events, "Last-Event-ID", position)...)
	if got := s.ReadStart(); got != position {
		t.Errorf("the stream goes on at %q, want %q", got, position)
	}
	s.ExpectLine("event: gap")
	if m := s.Next(); !m.Gap || m.Key != "k" || m.First == "" {
		t.Errorf("got %+v, want a gap", m)
	}
	for i := 2; i < 5; i++ {
		s.Line()
		s.Expect("k", fmt.Sprint(i))
	}
	n.Push("k", "5", "")
	middle := n.History("k", "").Messages[1]
	DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/messages?id="+middle.ID), "")
	s = OpenStream(t, n.Public[0], "/v1/sub/k?after="+n.History("k", "").Messages[0].ID, events...)
	s.ReadStart()
	s.ExpectLine("event: gap")
	s.Next()
	s.Line()
	s.Expect("k", "5")
	n.DeleteMessages("k")
	s = OpenStream(t, n.Public[0], "/v1/sub/k", append(events, "Last-Event-ID", position)...)
	s.ReadStart()
	s.ExpectLine("event: gap")
}

// On a stream with several keys, the messages of each key are in order. A client that reconnects
// with the ID of an event resumes exactly after that event.
func TestStreamOfSeveralKeys(t *testing.T) {
	t.Parallel()
	n := StartNode(t)
	const path = "/v1/sub?key=a&key=b%2Fc&key=d"
	s := OpenStream(t, n.Public[0], path, "Accept", "text/event-stream")
	id := s.ReadStart()
	want := map[string]int{}
	for i := range 300 {
		key := []string{"a", "b%2Fc", "d"}[rand.IntN(3)]
		n.Push(key, fmt.Sprint(i), "")
		if rand.IntN(20) == 0 {
			s = OpenStream(t, n.Public[0], path, "Accept", "text/event-stream", "Last-Event-ID", id)
			if got := s.ReadStart(); got != id {
				t.Fatalf("the stream goes on at %q, want %q", got, id)
			}
		}
		id = strings.TrimPrefix(s.Line(), "id: ")
		m := s.Next()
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
	n := StartNode(t)
	const keys, stored, live = 50, 100, 400
	payload := strings.Repeat("x", 1000)
	var query strings.Builder
	var pushing sync.WaitGroup
	for k := range keys {
		fmt.Fprintf(&query, "&key=k%d", k)
		pushing.Go(func() {
			for i := range stored {
				if err := n.TryPush(fmt.Sprint("k", k), fmt.Sprintf(`[%d,%q]`, i, payload), ""); err != nil {
					t.Error(err)
				}
			}
		})
	}
	pushing.Wait()
	s := OpenStream(t, n.Public[0], "/v1/sub?after=0"+query.String())
	pushing.Go(func() {
		for i := range live {
			if err := n.TryPush(fmt.Sprint("k", i%2), fmt.Sprintf(`[%d,%q]`, stored+i/2, payload), ""); err != nil {
				t.Error(err)
			}
		}
	})
	defer pushing.Wait()
	next := map[string]int{}
	for range keys*stored + live {
		m := s.Next()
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
	n := StartNode(t, "--auth", "token")
	n.RegisterToken("a", `{"token":"ta"}`)
	n.RegisterToken("b", `{"token":"tb"}`)
	for _, tt := range []struct{ path, bearer string }{
		{"/v1/sub/a", ""}, {"/v1/sub/a?token=tb", ""}, {"/v1/sub/a", "tb"}, {"/v1/sub?key=a&key=b&token=ta", ""}, {"/v1/sub/none", "ta"},
	} {
		r, _ := http.NewRequest(http.MethodGet, n.PublicURL(tt.path), nil)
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
	alone := OpenStream(t, n.Public[0], "/v1/sub/a", "Authorization", "Bearer ta")
	both := OpenStream(t, n.Public[0], "/v1/sub?key=a&key=b&token=ta&token=tb")
	n.Push("a", "1", "")
	alone.Expect("a", "1")
	both.Expect("a", "1")
	n.RevokeTokens("a", `{"token":"ta"}`, `{"closed":2,"revoked":1}`)
	if m := alone.Next(); m.End != "kicked" || m.Key != "" {
		t.Errorf("got %+v, want the end", m)
	}
	alone.ExpectEnd()
	if m := both.Next(); m.End != "kicked" || m.Key != "a" {
		t.Errorf("got %+v, want the end of a", m)
	}
	n.Push("a", "2", "")
	n.Push("b", "3", "")
	both.Expect("b", "3")
	n.RevokeTokens("b", `{"token":"tb"}`, `{"closed":1,"revoked":1}`)
	if m := both.Next(); m.End != "kicked" || m.Key != "" {
		t.Errorf("got %+v, want the end", m)
	}
	both.ExpectEnd()
}

// A browser's EventSource gives up after an error status. So a key with too many subscribers gets
// status 200 and a stream that ends with the reason, which lets the browser retry.
func TestStreamOverSubscriberLimitCanRetry(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--max-subscribers-per-key", "1")
	OpenStream(t, n.Public[0], "/v1/sub/k")
	Eventually(t, "the first is subscribed", func() bool {
		return strings.Contains(DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), "").Body, `"subscribers":1`)
	})
	s := OpenStream(t, n.Public[0], "/v1/sub/k")
	if m := s.Next(); m.End != "max_subscribers_per_key" {
		t.Errorf("got %+v, want the end", m)
	}
	s.ExpectEnd()
}

func TestStreamsObeyTheLimitOfSubscriptions(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--max-subscriptions-per-connection", "2")
	OpenStream(t, n.Public[0], "/v1/sub?key=a&key=b")
	a := DoHTTP(t, "GET", n.PublicURL("/v1/sub?key=a&key=b&key=c"), "")
	if a.Status != http.StatusBadRequest || !strings.Contains(a.Body, "max_subscriptions_per_connection") {
		t.Errorf("three keys are answered with %d %s, want 400 with the name of the setting", a.Status, a.Body)
	}
}

func TestStreamsRejectInvalidParameters(t *testing.T) {
	t.Parallel()
	n := StartNode(t)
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
			OpenStream(t, n.Public[0], path)
			continue
		}
		if a := DoHTTP(t, "GET", n.PublicURL(path), ""); a.Status != http.StatusBadRequest || !strings.Contains(a.Body, want) {
			t.Errorf("GET %.60s: %d %s, want 400 that says %q", path, a.Status, a.Body, want)
		}
	}
}

// A connection that has served another HTTP request can then open a stream.
func TestStreamOnReusedConnection(t *testing.T) {
	t.Parallel()
	n := StartNode(t)
	p := Dial(t, n.Public[0])
	p.Send("GET /1/time/get HTTP/1.1\r\nHost: h\r\n\r\nGET /v1/sub/k HTTP/1.1\r\nHost: h\r\n\r\n")
	Eventually(t, "it is subscribed", func() bool {
		return strings.Contains(DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), "").Body, `"subscribers":1`)
	})
	n.Push("k", `"here"`, "")
	for {
		line, err := p.Reader.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(line, `"msg":"here"`) {
			return
		}
	}
}
