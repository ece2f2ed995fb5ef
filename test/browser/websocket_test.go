package browser

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// reportingPage serves testdata/subscriber.html and collects the reports that the page posts.
type reportingPage struct {
	t       *testing.T
	reports chan string   // the page's reports, in order
	reload  chan struct{} // closed when the page may reload
}

func (s *reportingPage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/":
		http.ServeFile(w, r, "testdata/subscriber.html")
	case "/tell":
		text, _ := io.ReadAll(r.Body)
		s.reports <- string(text)
	case "/reload":
		select {
		case <-s.reload:
		case <-r.Context().Done():
		}
	default:
		http.NotFound(w, r)
	}
}

// next returns the page's next report.
func (s *reportingPage) next() string {
	s.t.Helper()
	select {
	case text := <-s.reports:
		return text
	case <-time.After(browserTimeout):
		s.t.Fatal("the page sent no report")
		return ""
	}
}

// expectMessages checks that the page receives the given messages in order.
func (s *reportingPage) expectMessages(msgs ...string) {
	s.t.Helper()
	for _, want := range msgs {
		if got := testkit.ParseMessage(s.t, s.next()); string(got.Msg) != want || got.Prev == nil {
			s.t.Fatalf("the page got %s with prev %v, want %s", got.Msg, got.Prev, want)
		}
	}
}

func (s *reportingPage) expect(want string) {
	s.t.Helper()
	if got := s.next(); got != want {
		s.t.Fatalf("the page got %q, want %q", got, want)
	}
}

// A page in a real browser receives messages in order. After a reload, it receives the messages
// that it missed.
func TestWebSocketInBrowser(t *testing.T) { forEachBrowser(t, testWebSocketInBrowser) }

func testWebSocketInBrowser(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	s := &reportingPage{t: t, reports: make(chan string, 100), reload: make(chan struct{})}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	n.Push("k", `"before"`, "?expire=60")
	b.browse(t, server.URL+"/?key=k&node="+url.QueryEscape(n.Public[0]))

	s.expect("+h\r\n")
	// The first two reports are the reply to a heartbeat and the stored message, in any order.
	firstTwo := []string{s.next(), s.next()}
	if firstTwo[0] != "+h\r\n" && firstTwo[1] != "+h\r\n" {
		t.Fatalf("the page got %q, want an answer to its heartbeat", firstTwo)
	}
	text := strings.Repeat("long enough to be worth compressing ", 20)
	n.Push("k", `"žluťoučký 馬 🐎"`, "?expire=60")
	n.Push("k", `"`+text+`"`, "?expire=0")
	n.Push("k", `"reload"`, "?expire=60")
	s.expectMessages(`"žluťoučký 馬 🐎"`, `"`+text+`"`, `"reload"`)
	s.expect("closed 4000")

	for i := range 10 {
		n.Push("k", fmt.Sprint(i), "?expire=60")
	}
	close(s.reload)
	s.expect("+h\r\n")
	seen := make([]string, 11)
	for i := range seen {
		seen[i] = s.next()
	}
	want := 0
	for _, text := range seen {
		if text == "+h\r\n" {
			continue // The reply to the page's heartbeat may arrive at any point.
		}
		if got := testkit.ParseMessage(t, text); string(got.Msg) != fmt.Sprint(want) {
			t.Fatalf("after the reload the page got %s, want %d", got.Msg, want)
		}
		want++
	}
	n.Push("k", `"live"`, "?expire=0")
	s.expectMessages(`"live"`)
}

// TestWebSocketInNodeJS subscribes with the built-in WebSocket of Node.js, which has the same API
// as in browsers.
func TestWebSocketInNodeJS(t *testing.T) {
	t.Parallel()
	program := testenv.Program(t, "node")
	n := testkit.StartNode(t)
	cmd := exec.CommandContext(t.Context(), program, "testdata/subscriber.mjs",
		"ws://"+n.Public[0]+"/sub?key=k&heartbeat=30&ver=1&mid=0")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 2<<20)
	next := func() (text string) {
		t.Helper()
		if !lines.Scan() {
			t.Fatalf("Node ended: %v", lines.Err())
		}
		if err := json.Unmarshal(lines.Bytes(), &text); err != nil {
			t.Fatalf("Node printed %q", lines.Text())
		}
		return text
	}
	for range 2 {
		if got := next(); got != "+h\r\n" {
			t.Fatalf("Node got %q, want the greeting and the answer to its heartbeat", got)
		}
	}
	for _, payload := range []string{`"first"`, `"` + strings.Repeat("x", 100_000) + `"`, `"end"`} {
		n.Push("k", payload, "?expire=60")
		if got := testkit.ParseMessage(t, next()); string(got.Msg) != payload {
			t.Fatalf("Node got %.100s, want %.100s", got.Msg, payload)
		}
	}
	lines.Scan()
	if lines.Text() != "closed 1000" {
		t.Errorf("Node printed %q, want closed 1000", lines.Text())
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}
