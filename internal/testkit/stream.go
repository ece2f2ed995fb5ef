package testkit

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// EventStreamType is the media type of Server-Sent Events.
const EventStreamType = "text/event-stream"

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

// OpenStreamFor is like OpenStream, but each read may take the given time instead of WaitTimeout.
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
	s := &HTTPStream{t: t, Header: resp.Header, Lines: bufio.NewScanner(timedBody{resp.Body, timeout})}
	s.Lines.Buffer(nil, 4<<20)
	return s
}

// timedBody closes a response body if one read takes longer than the timeout. A limit for the whole
// stream would fail a test that is only slow because the machine is busy.
type timedBody struct {
	body    io.ReadCloser
	timeout time.Duration
}

func (b timedBody) Read(p []byte) (int, error) {
	defer time.AfterFunc(b.timeout, func() { b.body.Close() }).Stop()
	return b.body.Read(p)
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

// Next reads and decodes the next message.
func (s *HTTPStream) Next() (m StreamMessage) {
	s.t.Helper()
	s.Read(s.Line(), &m)
	return m
}

// Read decodes the message in line into m.
func (s *HTTPStream) Read(line string, m *StreamMessage) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(strings.TrimPrefix(line, "data: ")), m); err != nil {
		s.t.Fatalf("%q is not a message: %v", line, err)
	}
}

// Expect checks that the next message has the given key and payload, and returns its ID.
func (s *HTTPStream) Expect(key, msg string) (id string) {
	s.t.Helper()
	m := s.Next()
	if m.Key != key || string(m.Msg) != msg {
		s.t.Fatalf("got %+v with %s, want %s of key %q", m, m.Msg, msg, key)
	}
	return m.ID
}

// ExpectLine checks that the next non-empty line equals want.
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

// ExpectEnd checks that the stream has no further message.
func (s *HTTPStream) ExpectEnd() {
	s.t.Helper()
	if s.Lines.Scan() && s.Lines.Text() != "" {
		s.t.Fatalf("got %q, want the end", s.Lines.Text())
	}
}
