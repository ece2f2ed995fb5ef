package clients

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestStreamOfLines(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		n.Push("k", `"before"`, "")
		s := testkit.OpenStream(t, n.Public[0], "/v1/sub/k")
		if got := s.Header.Get("Content-Type"); got != "application/x-ndjson" {
			t.Errorf("Content-Type is %q", got)
		}
		n.Push("k", "{\n  \"a\": [1,\r\n 2]\n}", "")
		first := s.Expect("k", `{"a":[1,2]}`)
		n.Push("k", "text\nof two lines", "?expire=0")
		s.Expect("k", `"text\nof two lines"`)
		n.Push("k", `"last"`, "")
		last := s.Expect("k", `"last"`)

		after := testkit.OpenStream(t, n.Public[0], "/v1/sub/k?after="+first)
		after.Expect("k", `"last"`)
		all := testkit.OpenStream(t, n.Public[0], "/v1/sub?key=k&after=0")
		all.Expect("k", `"before"`)
		all.Expect("k", `{"a":[1,2]}`)
		all.Expect("k", `"last"`)
		nothing := testkit.OpenStream(t, n.Public[0], "/v1/sub/k?after="+last)
		n.Push("k", `"live"`, "?expire=0")
		for _, s := range []*testkit.HTTPStream{s, after, all, nothing} {
			s.Expect("k", `"live"`)
		}
	})
}

func TestStreamOfEvents(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-stored-per-key", "3")
	events := []string{"Accept", "text/event-stream"}
	s := testkit.OpenStream(t, n.Public[0], "/v1/sub/k", events...)
	position := s.ReadStart()
	for i := range 5 {
		n.Push("k", fmt.Sprint(i), "")
		id := strings.TrimPrefix(s.Line(), "id: ")
		if got := s.Expect("k", fmt.Sprint(i)); got != id {
			t.Errorf("the event's id is %q, its message's %q", id, got)
		}
	}
	s = testkit.OpenStream(t, n.Public[0], "/v1/sub/k?after=0", append(events, "Last-Event-ID", position)...)
	if got := s.ReadStart(); got != position {
		t.Errorf("the stream resumes at %q, want %q", got, position)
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
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/messages?id="+middle.ID), "")
	s = testkit.OpenStream(t, n.Public[0], "/v1/sub/k?after="+n.History("k", "").Messages[0].ID, events...)
	s.ReadStart()
	s.ExpectLine("event: gap")
	s.Next()
	s.Line()
	s.Expect("k", "5")
	n.DeleteMessages("k")
	s = testkit.OpenStream(t, n.Public[0], "/v1/sub/k", append(events, "Last-Event-ID", position)...)
	s.ReadStart()
	s.ExpectLine("event: gap")
}

// On a stream with several keys, the messages of each key are in order. A client that reconnects
// with the ID of an event resumes exactly after that event.
func TestStreamOfSeveralKeys(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	const path = "/v1/sub?key=a&key=b%2Fc&key=d"
	s := testkit.OpenStream(t, n.Public[0], path, "Accept", "text/event-stream")
	id := s.ReadStart()
	want := map[string]int{}
	for i := range 300 {
		key := []string{"a", "b%2Fc", "d"}[rand.IntN(3)]
		n.Push(key, fmt.Sprint(i), "")
		if rand.IntN(20) == 0 {
			s = testkit.OpenStream(t, n.Public[0], path, "Accept", "text/event-stream", "Last-Event-ID", id)
			if got := s.ReadStart(); got != id {
				t.Fatalf("the stream resumes at %q, want %q", got, id)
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
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t)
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
	s := testkit.OpenStream(t, n.Public[0], "/v1/sub?after=0"+query.String())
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
	n := testkit.StartNode(t, "--auth", "token")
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
	alone := testkit.OpenStream(t, n.Public[0], "/v1/sub/a", "Authorization", "Bearer ta")
	both := testkit.OpenStream(t, n.Public[0], "/v1/sub?key=a&key=b&token=ta&token=tb")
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
	n := testkit.StartNode(t, "--max-subscribers-per-key", "1")
	testkit.OpenStream(t, n.Public[0], "/v1/sub/k")
	testkit.Eventually(t, "the first is subscribed", func() bool {
		return strings.Contains(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), "").Body, `"subscribers":1`)
	})
	s := testkit.OpenStream(t, n.Public[0], "/v1/sub/k")
	if m := s.Next(); m.End != "max_subscribers_per_key" {
		t.Errorf("got %+v, want the end", m)
	}
	s.ExpectEnd()
}

func TestStreamsObeyTheLimitOfSubscriptions(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-subscriptions-per-connection", "2")
	testkit.OpenStream(t, n.Public[0], "/v1/sub?key=a&key=b")
	a := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/sub?key=a&key=b&key=c"), "")
	if a.Status != http.StatusBadRequest || !strings.Contains(a.Body, "max_subscriptions_per_connection") {
		t.Errorf("three keys are answered with %d %s, want 400 with the name of the setting", a.Status, a.Body)
	}
}

func TestStreamsRejectInvalidParameters(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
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
			testkit.OpenStream(t, n.Public[0], path)
			continue
		}
		if a := testkit.DoHTTP(t, "GET", n.PublicURL(path), ""); a.Status != http.StatusBadRequest || !strings.Contains(a.Body, want) {
			t.Errorf("GET %.60s: %d %s, want 400 that says %q", path, a.Status, a.Body, want)
		}
	}
}

// A connection that has served another HTTP request can then open a stream.
func TestStreamOnReusedConnection(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	p := testkit.Dial(t, n.Public[0])
	p.Send("GET /1/time/get HTTP/1.1\r\nHost: h\r\n\r\nGET /v1/sub/k HTTP/1.1\r\nHost: h\r\n\r\n")
	testkit.Eventually(t, "it is subscribed", func() bool {
		return strings.Contains(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), "").Body, `"subscribers":1`)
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
