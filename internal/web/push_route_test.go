package web_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
	"gopush/internal/testkit/testenv"
	"gopush/internal/web"
	"gopush/internal/wire/http1"
)

// meteredNode is a node whose metrics can be inspected.
type meteredNode struct {
	*fakeNode
	reg *prometheus.Registry
}

// newMeteredNode returns a node without API keys, for requests over loopback. Pushes to some of its
// keys fail.
func newMeteredNode() *meteredNode {
	n := &meteredNode{newFakeNode(), prometheus.NewRegistry()}
	n.Metrics = web.NewMetrics(n.reg)
	n.keys.maxBytes = 100
	n.keys.pushErrs = map[string]error{
		"away":   fmt.Errorf("append: %w", message.ErrUnavailable),
		"late":   message.ErrUnknown,
		"broken": errors.New("a bug"),
	}
	return n
}

// counts returns the counters of n by name and labels. It omits the durations.
func (n *meteredNode) counts(t *testing.T) map[string]float64 {
	t.Helper()
	families, err := n.reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			if n := m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount()); n > 0 {
				counts[f.GetName()+fmt.Sprint(m.Label)] = n
			}
		}
	}
	return counts
}

// viaLoop answers request as an event loop does. It returns nil if the request needs net/http.
func (n *meteredNode) viaLoop(t *testing.T, trust listenerAddress, request []byte) []byte {
	t.Helper()
	var r http1.Request
	size, strict := http1.Parse(&r, request, http1.Limits{MaxHeaderBytes: 8 << 10, MaxBodyBytes: 32 << 10})
	if !strict || size != len(request) {
		return nil
	}
	pushes, answer := trust.admin(n.Config).Pushes("127.0.0.1:1", &r)
	if pushes == nil {
		return nil
	}
	clear(request) // The pushes must not retain the request.
	ctx, cancel := t.Context(), func() {}
	defer cancel()
	results := n.keys.Publish(ctx, pushes)
	return bytes.TrimPrefix(answer([]byte("before"), results, false), []byte("before"))
}

// viaHTTP answers request as net/http does.
func (n *meteredNode) viaHTTP(t *testing.T, trust listenerAddress, request []byte) []byte {
	t.Helper()
	server := httptest.NewServer(trust.admin(n.Config))
	defer server.Close()
	c, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(time.Minute))
	c.Write(request)
	var raw bytes.Buffer
	resp, err := http.ReadResponse(bufio.NewReader(io.TeeReader(c, &raw)), nil)
	if err != nil {
		t.Fatalf("%q: %v", request, err)
	}
	io.Copy(io.Discard, resp.Body)
	return raw.Bytes()
}

var dateLine = regexp.MustCompile(`Date: [A-Z][a-z]{2}, \d\d [A-Z][a-z]{2} \d{4} \d\d:\d\d:\d\d GMT\r\n`)

func maskDate(b []byte) string { return dateLine.ReplaceAllString(string(b), "Date: NOW\r\n") }

// compareLoopWithHTTP compares the responses of an event loop and of net/http to request. It
// reports whether the event loop handled the request itself.
func compareLoopWithHTTP(t *testing.T, trust listenerAddress, set func(*meteredNode), request string) bool {
	t.Helper()
	one := newMeteredNode()
	set(one)
	got := one.viaLoop(t, trust, []byte(request))
	if got == nil {
		if len(one.keys.pushed) > 0 || len(one.counts(t)) > 0 {
			t.Fatalf("%q is left to net/http, and left traces: %v, %v", request, one.keys.payloads(), one.counts(t))
		}
		return false
	}
	other := newMeteredNode()
	set(other)
	want := other.viaHTTP(t, trust, []byte(request))
	if d := cmp.Diff(maskDate(want), maskDate(got)); d != "" {
		t.Fatalf("%q: net/http answers -, the loop +\n%s", request, d)
	}
	if d := cmp.Diff(other.keys.pushed, one.keys.pushed); d != "" {
		t.Fatalf("%q: net/http pushes -, the loop +\n%s", request, d)
	}
	if d := cmp.Diff(other.counts(t), one.counts(t)); d != "" {
		t.Fatalf("%q: net/http counts -, the loop +\n%s", request, d)
	}
	return true
}

// postRequest returns a POST request that http1.Parse, the event loop's parser, accepts.
func postRequest(target, body string, fields ...string) string {
	head := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: 127.0.0.1:6970\r\nContent-Length: %d\r\n", target, len(body))
	for _, f := range fields {
		head += f + "\r\n"
	}
	return head + "\r\n" + body
}

func plainPushes() map[string]string {
	return map[string]string{
		"one":                  postRequest("/v1/push/k?expire=0", "hello"),
		"one, stored":          postRequest("/v1/push/k?expire=60", "hello"),
		"one, kept by default": postRequest("/v1/push/k", "hello"),
		"an empty message":     postRequest("/v1/push/k", ""),
		"an escaped key":       postRequest("/v1/push/a%2Fb%20%E4%BD%A0?expire=4294967295", "hello"),
		"a key of dots":        postRequest("/v1/push/..", "hello"),
		"store unavailable":    postRequest("/v1/push/away", "hello"),
		"an unknown outcome":   postRequest("/v1/push/late", "hello"),
		"a bug":                postRequest("/v1/push/broken", "hello"),
		"too large for keys":   postRequest("/v1/push/k", strings.Repeat("x", 101)),
		"a batch":              postRequest("/v1/push", `{"messages":[{"keys":["a","b"],"base64":"AP8=","expire":0},{"key":"a","payload":{"x":[1]}},{"key":"a","text":"hi"}]}`),
		"a batch with failures": postRequest("/v1/push",
			`{"messages":[{"keys":["a","away","\u0001","<\"é\u2028>"],"payload":1},{"keys":["away","late"],"payload":"x"},{"key":"broken","payload":1}]}`),
		"legacy":                                   postRequest("/1/admin/push/private?key=k&expire=60", ` {"a": 1}`),
		"legacy, old path":                         postRequest("/admin/push?expire=0&key=k", "1"),
		"legacy, escaped":                          postRequest("/1/admin/push/private?key=a%20b+c%26&expire=1", "1"),
		"legacy, store unavailable":                postRequest("/1/admin/push/private?key=away&expire=1", "1"),
		"legacy, too large":                        postRequest("/1/admin/push/private?key=k&expire=1", `"`+strings.Repeat("x", 100)+`"`),
		"legacy many":                              postRequest("/1/admin/push/mprivate?expire=1", `{"m":"{\"a\":1}","k":"a,b,a,"}`),
		"with an idempotency key":                  postRequest("/v1/push/k", "hello", "Idempotency-Key: 8e03978e 40d5"),
		"with one in quotation marks":              postRequest("/v1/push/k", "hello", `Idempotency-Key: "8e03978e"`),
		"repeated":                                 postRequest("/v1/push/known", "hello", `idempotency-key: "once"`),
		"unstored, with an idempotency key":        postRequest("/v1/push/k?expire=0", "hello", "Idempotency-Key: a"),
		"a batch with one":                         postRequest("/v1/push", `{"messages":[{"keys":["a","b"],"payload":1},{"key":"a","payload":2}]}`, "Idempotency-Key: a"),
		"a batch with some":                        postRequest("/v1/push", `{"messages":[{"keys":["a","b"],"payload":1,"idempotency_key":"a"},{"key":"a","payload":2},{"key":"known","payload":3,"idempotency_key":"once"}]}`),
		"legacy, with an idempotency key":          postRequest("/1/admin/push/private?key=k&expire=60", "1", "Idempotency-Key: a"),
		"legacy, repeated":                         postRequest("/1/admin/push/private?key=known&expire=60", "1", "Idempotency-Key: once"),
		"legacy, unstored with an idempotency key": postRequest("/1/admin/push/private?key=known&expire=0", "1", "Idempotency-Key: once"),
		"legacy many, repeated":                    postRequest("/1/admin/push/mprivate?expire=1", `{"m":"1","k":"a,known"}`, "Idempotency-Key: once"),
		"legacy many, store unavailable":           postRequest("/1/admin/push/mprivate?expire=1", `{"m":"1","k":"a,away,\u0001,b,late"}`),
	}
}

func TestLoopResponsesEqualNetHTTP(t *testing.T) {
	t.Parallel()
	for name, request := range plainPushes() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if !compareLoopWithHTTP(t, loopback, func(*meteredNode) {}, request) {
				t.Errorf("%q is left to net/http", request)
			}
		})
	}
}

func TestLoopPushChecksAccess(t *testing.T) {
	t.Parallel()
	remote := nonLoopback
	for _, row := range []struct {
		name    string
		trust   listenerAddress
		keys    bool
		request string
		served  bool
	}{
		{"loopback", loopback, false, postRequest("/v1/push/k", "x"), true},
		{"loopback, another name", loopback, false, strings.Replace(postRequest("/v1/push/k", "x"), "127.0.0.1", "evil.example", 1), false},
		{"loopback, an allowed name", loopback, true, strings.Replace(postRequest("/v1/push/k", "x"), "127.0.0.1", "push.internal", 1), true},
		{"loopback, no key", loopback, true, postRequest("/v1/push/k", "x"), true},
		{"loopback, a wrong key", loopback, true, postRequest("/v1/push/k", "x", "X-API-Key: wrong"), false},
		{"remote, no key", remote, true, postRequest("/v1/push/k", "x"), false},
		{"remote, a wrong key", remote, true, postRequest("/v1/push/k", "x", "Authorization: Bearer wrong"), false},
		{"remote, a bearer", remote, true, postRequest("/v1/push/k", "x", "Authorization: bearer s3cret"), true},
		{"remote, an API key", remote, true, postRequest("/v1/push/k", "x", "X-API-Key: s3cret"), true},
		{"remote, another scheme and an API key", remote, true, postRequest("/v1/push/k", "x", "Authorization: Basic eA==", "X-API-Key: s3cret"), true},
		{"remote, not a trusted network", remote, true, postRequest("/admin/push?key=k&expire=0", "1"), false},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			set := func(n *meteredNode) {
				if row.keys {
					n.withAPIKey()
				}
			}
			if served := compareLoopWithHTTP(t, row.trust, set, row.request); served != row.served {
				t.Errorf("%q: served by the loop: %v, want %v", row.request, served, row.served)
			}
		})
	}
}

// A caller from a trusted network needs no API key, but only on the gopush-cluster-compatible
// paths.
func TestLoopPushAcceptsTrustedNetwork(t *testing.T) {
	t.Parallel()
	n := newMeteredNode()
	n.withAPIKey()
	h := nonLoopback.admin(n.Config)
	for _, row := range []struct {
		peer, target string
		served       bool
	}{
		{"10.1.2.3:1", "/admin/push?key=k&expire=0", true},
		{"[fd00::1]:1", "/1/admin/push/private?key=k&expire=0", true},
		{"10.2.2.3:1", "/admin/push?key=k&expire=0", false},
		{"10.1.2.3:1", "/v1/push/k", false},
	} {
		var r http1.Request
		http1.Parse(&r, []byte(postRequest(row.target, "1")), http1.Limits{MaxHeaderBytes: 1 << 10, MaxBodyBytes: 1 << 10})
		if pushes, _ := h.Pushes(row.peer, &r); (pushes != nil) != row.served {
			t.Errorf("Pushes from %s to %s = %v, want some: %v", row.peer, row.target, pushes, row.served)
		}
	}
}

func TestUnusualPushesFallBackToNetHTTP(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]string{
		"another path":               postRequest("/v1/keys/k/tokens", "{}"),
		"an edit in a batch":         postRequest("/v1/push", `{"messages":[{"key":"k","payload":1,"edit":"1767225600000-0"}]}`),
		"a control in replace":       postRequest("/v1/push/k?replace=%01", "x"),
		"no path":                    postRequest("/", "x"),
		"a slash in a key":           postRequest("/v1/push/a/b", "x"),
		"no key":                     postRequest("/v1/push/", "x"),
		"a bad key":                  postRequest("/v1/push/%00", "x"),
		"a long key":                 postRequest("/v1/push/"+strings.Repeat("k", 256), "x"),
		"a bad expire":               postRequest("/v1/push/k?expire=-1", "x"),
		"an empty expire":            postRequest("/v1/push/k?expire=", "x"),
		"expire twice":               postRequest("/v1/push/k?expire=1&expire=1", "x"),
		"wake_after twice":           postRequest("/v1/push/k?wake_after=1&wake_after=1", "x"),
		"priority twice":             postRequest("/v1/push/k?priority=high&priority=low", "x"),
		"replace twice":              postRequest("/v1/push/k?replace=a&replace=b", "x"),
		"a semicolon in replace":     postRequest("/v1/push/k?replace=a;b", "x"),
		"a bad idempotency key":      postRequest("/v1/push/k", "x", `Idempotency-Key: ""`),
		"a batch with a bad one":     postRequest("/v1/push", `{"messages":[{"key":"k","payload":1}]}`, `Idempotency-Key: ""`),
		"legacy with a bad one":      postRequest("/admin/push?key=k&expire=1", "1", `Idempotency-Key: ""`),
		"legacy many with a bad one": postRequest("/1/admin/push/mprivate?expire=1", `{"m":"1","k":"a"}`, `Idempotency-Key: ""`),
		"legacy, a large message":    postRequest("/admin/push?key=k&expire=1", strings.Repeat("1", 201)),
		"an unknown parameter":       postRequest("/v1/push/k?expires=1", "x"),
		"a parameter of a batch":     postRequest("/v1/push?expire=1", `{"messages":[{"key":"k","payload":1}]}`),
		"an empty batch":             postRequest("/v1/push", `{"messages":[]}`),
		"a batch that is no JSON":    postRequest("/v1/push", `{"messages":[`),
		"a batch of unknown members": postRequest("/v1/push", `{"messages":[{"key":"k","payload":1}],"x":1}`),
		"a large message":            postRequest("/v1/push/k", strings.Repeat("x", 201)),
		"legacy without expire":      postRequest("/admin/push?key=k", "1"),
		"legacy without a key":       postRequest("/admin/push?expire=1", "1"),
		"legacy, key twice":          postRequest("/admin/push?key=k&key=l&expire=1", "1"),
		"legacy, another parameter":  postRequest("/admin/push?key=k&expire=1&x=1", "1"),
		"legacy, a semicolon":        postRequest("/admin/push?key=a;b&expire=1", "1"),
		"legacy, no JSON":            postRequest("/admin/push?key=k&expire=1", "hello"),
		"legacy many, no keys":       postRequest("/1/admin/push/mprivate?expire=1", `{"m":"1","k":","}`),
		"legacy many, no expire":     postRequest("/1/admin/push/mprivate", `{"m":"1","k":"a"}`),
		"legacy many, very many":     postRequest("/1/admin/push/mprivate?expire=1", `{"m":"1","k":"`+manyKeys(1001)+`"}`),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			small := func(n *meteredNode) { n.settings.MaxMessageBytes = 200 }
			if compareLoopWithHTTP(t, loopback, small, request) {
				t.Errorf("%q is served by the loop", request)
			}
		})
	}
}

func manyKeys(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "%d,", i)
	}
	return b.String()
}

// The test mutates bytes of plain pushes. If an event loop still serves such a request, its
// response must equal that of net/http.
func TestMutatedPushResponsesEqualNetHTTP(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	all := slices.Sorted(maps.Values(plainPushes()))
	const letters = "%;&=+?/.,:\"{}[]<\\ 0159aekx\t\x00\xc3\xe9"
	served := 0
	for range 1500 {
		b := []byte(all[random.IntN(len(all))])
		for range 1 + random.IntN(3) {
			at := 5 + random.IntN(len(b)-5)
			if c := letters[random.IntN(len(letters))]; random.IntN(3) > 0 {
				b[at] = c
				// Bytes are inserted only into the request line, so that Content-Length stays
				// correct.
			} else if head := bytes.Index(b, []byte("\r\nHost")); at < head {
				b = append(b[:at:at], string(c)+string(b[at:])...)
			}
		}
		if compareLoopWithHTTP(t, loopback, func(*meteredNode) {}, string(b)) {
			served++
		}
	}
	if served < 200 {
		t.Errorf("only %d pushes were compared", served)
	}
}

func TestLastResponseHasConnectionClose(t *testing.T) {
	t.Parallel()
	n := newMeteredNode()
	var r http1.Request
	http1.Parse(&r, []byte(postRequest("/v1/push/k", "x")), http1.Limits{MaxHeaderBytes: 1 << 10, MaxBodyBytes: 1 << 10})
	pushes, answer := loopback.admin(n.Config).Pushes("127.0.0.1:5", &r)
	got := answer(nil, n.keys.Publish(t.Context(), pushes), true)
	resp, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(got)), nil)
	if err != nil || !resp.Close {
		t.Errorf("answer %q: %v", got, err)
	}
}

// Not counting the delivery of the message, a push that an event loop handles allocates only the
// key and the payload.
func TestLoopPushAllocations(t *testing.T) {
	n := newMeteredNode()
	pusher := loopback.admin(n.Config).connectionHandler("127.0.0.1:5")
	raw := []byte(postRequest("/v1/push/some-key?expire=0", "hello"))
	results := []message.Result{{ID: firstID}}
	dst := make([]byte, 0, 1<<10)
	var r http1.Request
	got := testing.AllocsPerRun(1000, func() {
		http1.Parse(&r, raw, http1.Limits{MaxHeaderBytes: 1 << 10, MaxBodyBytes: 1 << 10})
		_, answer := pusher(&r)
		dst = answer(dst[:0], results, false)
	})
	if got > 2 {
		t.Errorf("%v allocations, want at most 2", got)
	}
}

// The handler reuses the state of answered requests, but never that of a request that still waits.
func TestWaitingRequestsKeepTheirOwnPushes(t *testing.T) {
	t.Parallel()
	pusher := loopback.admin(newMeteredNode().Config).connectionHandler("127.0.0.1:5")
	start := func(target, body string) ([]message.Push, func([]byte, []message.Result, bool) []byte) {
		var r http1.Request
		http1.Parse(&r, []byte(postRequest(target, body)), http1.Limits{MaxHeaderBytes: 1 << 10, MaxBodyBytes: 1 << 10})
		return pusher(&r)
	}
	results := []message.Result{{ID: firstID}}

	waiting, answerWaiting := start("/v1/push/waiting", "first")
	for range 10 {
		if pushes, _ := start("/v1/push/k?unknown=1", "refused"); pushes != nil {
			t.Fatal("the loop has accepted an unknown parameter")
		}
		_, answer := start("/v1/push", `{"messages":[{"key":"k","payload":1}]}`)
		answer(nil, results, false)
		_, answer = start("/v1/push/other", "later")
		answer(nil, results, false)
	}

	if p := waiting[0]; p.Key != "waiting" || string(p.Payload) != "first" {
		t.Errorf("the waiting push has become %q to %q", p.Payload, p.Key)
	}
	if got := answerWaiting(nil, results, false); !bytes.Contains(got, []byte("\r\n\r\n{\"id\":")) {
		t.Errorf("the waiting push got %q, want the response of a single push", got)
	}
}

func BenchmarkPlainPush(b *testing.B) {
	n := newMeteredNode()
	pusher := loopback.admin(n.Config).connectionHandler("127.0.0.1:5")
	raw := []byte(postRequest("/v1/push/some-key?expire=0", "hello"))
	results := []message.Result{{ID: firstID}}
	var dst []byte
	var r http1.Request
	b.ReportAllocs()
	for b.Loop() {
		http1.Parse(&r, raw, http1.Limits{MaxHeaderBytes: 1 << 10, MaxBodyBytes: 1 << 10})
		_, answer := pusher(&r)
		dst = answer(dst[:0], results, false)
	}
}
