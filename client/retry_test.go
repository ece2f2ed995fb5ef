package client_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/client"
)

// fakeServer is a test server that records its requests and responds by calling serve.
type fakeServer struct {
	*httptest.Server
	mu       sync.Mutex
	received []string // idempotency keys, or bodies of batches
	serve    func(n int, w http.ResponseWriter, r *http.Request)
}

func newFakeServer(t *testing.T, serve func(n int, w http.ResponseWriter, r *http.Request)) *fakeServer {
	b := &fakeServer{serve: serve}
	b.Server = httptest.NewServer(b)
	t.Cleanup(b.Close)
	return b
}

func (b *fakeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	what := r.Header.Get("Idempotency-Key")
	if r.URL.Path == "/v1/push" {
		what = string(body)
	}
	b.mu.Lock()
	n := len(b.received)
	b.received = append(b.received, what)
	b.mu.Unlock()
	b.serve(n, w, r)
}

func (b *fakeServer) requests() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.received)
}

// newRetryingPublisher returns a Publisher with a backoff of zero, and a slice that records the
// argument of each Backoff call.
func newRetryingPublisher(t *testing.T, cfg client.PublisherConfig) (p *client.Publisher, rounds *[]int) {
	t.Helper()
	rounds = new([]int)
	cfg.Backoff = func(attempt int) time.Duration { *rounds = append(*rounds, attempt); return 0 }
	p, err := client.NewPublisher(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return p, rounds
}

// respondInOrder returns a handler that uses the given responses in order, and then repeats the
// last one.
func respondInOrder(all ...func(http.ResponseWriter)) func(int, http.ResponseWriter, *http.Request) {
	return func(n int, w http.ResponseWriter, _ *http.Request) { all[min(n, len(all)-1)](w) }
}

func respondStored(w http.ResponseWriter) { io.WriteString(w, receiptJSON) }

func dropConnection(http.ResponseWriter) { panic(http.ErrAbortHandler) }

func respondError(status int, code string, header ...string) func(http.ResponseWriter) {
	return func(w http.ResponseWriter) {
		if len(header) > 0 {
			w.Header().Set("Retry-After", header[0])
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":{"code":%q,"message":"m"}}`, code)
	}
}

func TestStoredPushIsRetriedUntilAcknowledged(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		fail    func(http.ResponseWriter)
		options []client.PushOption
		tries   int
	}{
		"the connection breaks": {dropConnection, nil, 3},
		"outcome unknown":       {respondError(504, client.CodeUnknown), nil, 3},
		"internal":              {respondError(500, "internal"), nil, 3},
		"a proxy":               {func(w http.ResponseWriter) { w.WriteHeader(502) }, nil, 3},
		"unavailable":           {respondError(503, client.CodeUnavailable), nil, 3},
		"too many":              {respondError(429, "slow_down"), nil, 3},
		"no JSON":               {func(w http.ResponseWriter) { io.WriteString(w, "{") }, nil, 3},
		"its own key":           {dropConnection, []client.PushOption{client.IdempotencyKey("mine")}, 3},
		"refused permanently":   {respondError(413, client.CodeTooLarge), nil, 1},
		"once":                  {dropConnection, []client.PushOption{client.Once()}, 1},
		"unstored":              {dropConnection, []client.PushOption{client.Expire(client.LiveOnly)}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newFakeServer(t, respondInOrder(tc.fail, tc.fail, respondStored))
			p, rounds := newRetryingPublisher(t, client.PublisherConfig{Addr: b.URL, HTTPClient: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}})
			_, err := p.Push(t.Context(), "k", []byte("x"), tc.options...)
			requests := b.requests()
			if len(requests) != tc.tries || (err == nil) != (tc.tries == 3) || len(*rounds) != tc.tries-1 {
				t.Errorf("Push = %v after %q, %v pauses; want %d tries", err, requests, *rounds, tc.tries)
			}
			slices.Sort(requests)
			if one := slices.Compact(requests); len(one) != 1 || (one[0] == "") != (name == "once" || name == "unstored") || name == "its own key" && one[0] != "mine" {
				t.Errorf("the idempotency keys are %q", one)
			}
		})
	}
}

func TestRandomIdempotencyKeyIsBriefUnlessRetriesTakeLong(t *testing.T) {
	t.Parallel()
	for retryFor, want := range map[time.Duration]bool{0: true, 5 * time.Minute: true, time.Hour: false} {
		b := newFakeServer(t, respondInOrder(respondStored))
		p, _ := newRetryingPublisher(t, client.PublisherConfig{Addr: b.URL, RetryFor: retryFor})
		p.Push(t.Context(), "k", nil)
		if got := b.requests()[0]; strings.HasPrefix(got, "gopush-auto-") != want {
			t.Errorf("with RetryFor %v, the idempotency key is %q", retryFor, got)
		}
	}
}

func TestEachPushHasUniqueIdempotencyKey(t *testing.T) {
	t.Parallel()
	b := newFakeServer(t, respondInOrder(respondStored))
	p, _ := newRetryingPublisher(t, client.PublisherConfig{Addr: b.URL})
	for range 100 {
		p.Push(t.Context(), "k", nil)
	}
	requests := b.requests()
	slices.Sort(requests)
	if n := len(slices.Compact(requests)); n != 100 || len(requests[0]) < 20 {
		t.Errorf("100 pushes have %d idempotency keys, such as %q", n, requests[0])
	}
}

// inMemory is an HTTP transport without sockets, for tests that run on the clock of synctest. It
// maps host names to servers. Dialing any other host fails.
type inMemory map[string]*fakeServer

func (m inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	server := m[r.URL.Host]
	if server == nil {
		return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	}
	w := httptest.NewRecorder()
	server.ServeHTTP(w, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	if w.Body.Len() == 0 {
		return nil, io.ErrUnexpectedEOF // The response is lost.
	}
	return w.Result(), nil
}

// config returns the configuration of a Publisher that reaches the addresses through m.
func (m inMemory) config(addrs string) client.PublisherConfig {
	return client.PublisherConfig{Addr: addrs, HTTPClient: &http.Client{Transport: m}}
}

func TestRetryAfterIsHonoured(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &fakeServer{serve: respondInOrder(respondError(503, client.CodeUnavailable, "1"), respondStored)}
		p, _ := newRetryingPublisher(t, inMemory{"node": b}.config("http://node"))
		began := time.Now()
		if _, err := p.Push(t.Context(), "k", nil); err != nil || time.Since(began) < time.Second {
			t.Errorf("Push = %v after %v, want it after a second", err, time.Since(began))
		}
		b = &fakeServer{serve: respondInOrder(respondError(503, client.CodeUnavailable, "60"))}
		p, _ = newRetryingPublisher(t, inMemory{"node": b}.config("http://node"))
		_, err := p.Push(t.Context(), "k", nil)
		if err == nil || len(b.requests()) != 1 || !strings.Contains(err.Error(), "unavailable") {
			t.Errorf("Push = %v after %d tries, want the refusal at once, since the pause would be longer than RetryFor", err, len(b.requests()))
		}
	})
}

func TestTheNextAddressIsTried(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		silent := &fakeServer{serve: func(_ int, _ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }}
		full := &fakeServer{serve: respondInOrder(respondError(503, client.CodeUnavailable, "60"))}
		up := &fakeServer{serve: respondInOrder(respondStored)}
		cfg := inMemory{"silent": silent, "full": full, "up": up}.config("http://down, http://silent, http://full, http://up")
		cfg.TryTimeout = 50 * time.Millisecond
		p, rounds := newRetryingPublisher(t, cfg)
		for range 3 {
			if _, err := p.Push(t.Context(), "k", nil); err != nil {
				t.Errorf("Push: %v", err)
			}
		}
		if len(silent.requests()) != 1 || len(full.requests()) != 1 || len(up.requests()) != 3 || len(*rounds) != 0 {
			t.Errorf("the servers got %d, %d and %d requests, with %d pauses; want the working server to stay in use",
				len(silent.requests()), len(full.requests()), len(up.requests()), len(*rounds))
		}
	})
	if _, err := client.NewPublisher(client.PublisherConfig{Addr: "http://up,tcp://a:1"}); err == nil {
		t.Error("NewPublisher with a bad second address = nil, want an error")
	}
}

func TestRetriesEndAfterRetryFor(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &fakeServer{serve: func(int, http.ResponseWriter, *http.Request) {}}
		cfg := inMemory{"node": b}.config("http://node")
		cfg.RetryFor, cfg.Backoff = time.Second, func(int) time.Duration { return 10 * time.Millisecond }
		p, err := client.NewPublisher(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := p.Push(t.Context(), "k", nil); err == nil || len(b.requests()) < 2 {
			t.Errorf("Push = %v after %d tries, want several, and an error", err, len(b.requests()))
		}
	})
}

// The failed pushes of a batch are retried in order and with the same idempotency keys. Pushes that
// must not be retried are sent only once.
func TestFailedPushesOfBatchAreRetried(t *testing.T) {
	t.Parallel()
	const ok = `{"key":"x","id":"1-4","stored":true}`
	failed := func(code string) string { return `{"key":"x","error":{"code":"` + code + `","message":""}}` }
	rounds := [][]string{
		nil, // the response is lost
		{ok, failed("unavailable"), failed("skipped"), failed("too_large"), failed("skipped"), ok},
		{failed("unknown"), failed("skipped")},
		{`{"key":"x","id":"1-8","stored":true,"duplicate":true}`, ok},
	}
	b := newFakeServer(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		if rounds[n] == nil {
			dropConnection(w)
		}
		fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(rounds[n], ","))
	})
	p, _ := newRetryingPublisher(t, client.PublisherConfig{Addr: b.URL, HTTPClient: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}})
	results, err := p.PushAll(t.Context(), []client.Push{
		{Key: "a"},
		{Key: "b", IdempotencyKey: "mine"},
		{Key: "b"},
		{Key: "live", Expire: client.LiveOnly},
		{Key: "c"},
		{Key: "c"},
		{Key: "d"},
	})
	if len(results) != 7 || !errors.Is(err, results[3].Err) {
		t.Fatalf("PushAll = %+v, %v", results, err)
	}
	var got []string
	for _, r := range results {
		one := r.Key + " " + r.ID
		if r.Err != nil {
			one = r.Key + " " + r.Err.(*client.Error).Code
		}
		got = append(got, one)
	}
	want := []string{"a 1-4", "b 1-8", "b 1-4", "live unknown", "c too_large", "c skipped", "d 1-4"}
	if !slices.Equal(got, want) || !results[1].Duplicate {
		t.Errorf("the results are %q, want %q", got, want)
	}
	sent := map[string]string{} // idempotency key of each push
	var shape []string
	for _, body := range b.requests() {
		var call struct {
			Messages []struct {
				Key     string
				IdemKey string `json:"idempotency_key"`
			}
		}
		if err := json.Unmarshal([]byte(body), &call); err != nil {
			t.Fatal(err)
		}
		line := ""
		for i, m := range call.Messages {
			line += m.Key
			if i > 0 && (m.Key == "live") != (m.IdemKey == "") {
				t.Errorf("%s has the idempotency key %q", m.Key, m.IdemKey)
			}
			sent[m.IdemKey] += m.Key
		}
		shape = append(shape, line)
	}
	if want := []string{"abblivecc" + "d", "abbccd", "bb", "bb"}; !slices.Equal(shape, want) {
		t.Errorf("the requests have the keys %q, want %q", shape, want)
	}
	if sent["mine"] != "bbbb" || len(sent) != 7 {
		t.Errorf("the idempotency keys are %q, want the same in each call", sent)
	}
}

// If an earlier attempt may have stored a message, a later refusal leaves the outcome unknown,
// unless the server refuses the message itself.
func TestRefusalAfterLostResponseHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	unknown := func(w http.ResponseWriter) {
		io.WriteString(w, `{"results":[{"key":"k","error":{"code":"unknown","message":"m"}}]}`)
	}
	for name, tc := range map[string]struct {
		first, then func(http.ResponseWriter)
		batch, want bool
	}{
		"a wrong API key":                  {dropConnection, respondError(401, "api_key_wrong"), false, true},
		"a wrong API key for a batch":      {dropConnection, respondError(401, "api_key_wrong"), true, true},
		"one of a batch":                   {unknown, respondError(401, "api_key_wrong"), true, true},
		"too large":                        {dropConnection, respondError(413, "too_large"), false, false},
		"not stored, then a wrong API key": {respondError(503, "unavailable"), respondError(401, "api_key_wrong"), false, false},
		"a batch, and a wrong API key":     {respondError(503, "unavailable"), respondError(401, "api_key_wrong"), true, false},
		"a batch whose message is refused": {dropConnection, func(w http.ResponseWriter) {
			io.WriteString(w, `{"results":[{"key":"k","error":{"code":"too_large","message":"m"}}]}`)
		}, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newFakeServer(t, respondInOrder(tc.first, tc.then))
			p, _ := newRetryingPublisher(t, client.PublisherConfig{Addr: b.URL})
			var err error
			if tc.batch {
				_, err = p.PushAll(t.Context(), []client.Push{{Key: "k"}})
			} else {
				_, err = p.Push(t.Context(), "k", nil)
			}
			serverErr, ok := errors.AsType[*client.Error](err)
			if !ok || serverErr.Unknown() != tc.want {
				t.Errorf("%v: certain %v, want %v", err, ok && !serverErr.Unknown(), !tc.want)
			}
		})
	}
}

// An attempt that certainly stores nothing does not settle the outcome of an earlier one.
func TestPushOfBatchKeepsItsUnknownOutcome(t *testing.T) {
	t.Parallel()
	results := func(list ...string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) { fmt.Fprintf(w, `{"results":[%s]}`, strings.Join(list, ",")) }
	}
	failed := func(code string) string { return `{"error":{"code":"` + code + `"}}` }
	for name, responses := range map[string][]func(http.ResponseWriter){
		"a lost response":   {dropConnection, respondError(503, "unavailable"), results(receiptJSON, failed("skipped"))},
		"an unknown result": {results(receiptJSON, failed("unknown")), results(failed("unavailable")), respondError(401, "api_key_wrong")},
	} {
		p, _ := newRetryingPublisher(t, client.PublisherConfig{Addr: newFakeServer(t, respondInOrder(responses...)).URL})

		got, err := p.PushAll(t.Context(), []client.Push{{Key: "a"}, {Key: "b"}})

		if failure, ok := errors.AsType[*client.Error](err); len(got) != 2 || !got[0].Stored || !ok || !failure.Unknown() {
			t.Errorf("after %s, PushAll = %+v, %v; want a stored push and an unknown outcome", name, got, err)
		}
	}
}

func TestBatchRetriesNeitherRefusedNorUnstoredPushes(t *testing.T) {
	t.Parallel()
	b := newFakeServer(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		results := receiptJSON
		if n == 0 {
			results = `{"error":{"code":"unavailable"}},{"error":{"code":"too_large"}},{"error":{"code":"unknown"}}`
		}
		fmt.Fprintf(w, `{"results":[%s]}`, results)
	})
	p, _ := newRetryingPublisher(t, client.PublisherConfig{Addr: b.URL})

	_, err := p.PushAll(t.Context(), []client.Push{{Key: "a"}, {Key: "a"}, {Key: "live", Expire: client.LiveOnly}})

	wantError(t, "PushAll", err, client.ErrTooLarge)
	equal(t, "the pushes in the retry", strings.Count(b.requests()[1], `"key"`), 1)
}
