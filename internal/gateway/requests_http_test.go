package gateway_test

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/gateway"
	"gopush/internal/namespace"
	"gopush/internal/protocol/httppush"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/testkit/testenv"
	"gopush/internal/web"
)

// failingStore is a store whose appends report errors for the keys "away" and "late".
type failingStore struct{ *memory.Store }

func (f failingStore) Append(ctx context.Context, entries []store.Entry) []error {
	errs := f.Store.Append(ctx, entries)
	for i := range entries {
		switch entries[i].Key {
		case "away":
			errs[i] = store.ErrUnavailable
		case "late":
			errs[i] = store.ErrUnknown
		}
	}
	return errs
}

// admin is a gateway with an admin listener that serves the API of a node.
type admin struct {
	*server
	pushAddr string
	ln       *gateway.Listener
	pushers  gateway.Pushers
}

// startAdmin starts a gateway with an admin listener. If inLoops is true, the loops serve plain
// pushes. Otherwise net/http does.
func startAdmin(t *testing.T, engine gateway.Engine, inLoops bool, set func(*gateway.Config)) *admin {
	t.Helper()
	g := startWithStore(t, engine, failingStore{memory.New(memory.Config{})}, set)
	ln, addr := listenAs(t, g.Gateway, engine, gateway.Admin)
	h := web.Admin(web.Config{Keys: g.hub, Settings: func() *web.Settings {
		return &web.Settings{MaxKeyBytes: 255, MaxMessageBytes: 1 << 20, Namespaces: namespace.New(namespace.Defaults{Expire: time.Hour})}
	}})
	ln.TrustLocal(new(trust.Rule))
	if inLoops {
		ln.ServePushes(h.Pushes)
	}
	server := &http.Server{Handler: h, ReadHeaderTimeout: timeout, ConnContext: func(ctx context.Context, c net.Conn) context.Context {
		return trust.NewContext(ctx, trust.FromConn(c))
	}}
	done := make(chan struct{})
	go func() {
		defer close(done)
		server.Serve(ln)
	}()
	t.Cleanup(func() {
		server.Close()
		<-done
	})
	return &admin{g, addr, ln, h.Pushes}
}

// exchange sends the pieces, closes the writing side, and returns all answers.
func (a *admin) exchange(t *testing.T, pieces ...string) string {
	t.Helper()
	c, err := net.Dial("tcp", a.pushAddr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(timeout))
	for _, piece := range pieces {
		if _, err := io.WriteString(c, piece); err != nil {
			break // The request was refused, and the answer says why.
		}
	}
	c.(*net.TCPConn).CloseWrite()
	answers, err := io.ReadAll(c)
	if err != nil {
		t.Fatalf("%.2000q: %v after %q", strings.Join(pieces, ""), err, answers)
	}
	return string(answers)
}

// variableParts matches the parts of a response that vary between runs: dates, IDs and lengths.
var variableParts = regexp.MustCompile(`Date: [^\r]*|"id":"\d{13}-\d{1,4}"|Content-Length: \d+`)

func maskVariableParts(answers string) string { return variableParts.ReplaceAllString(answers, "-") }

// post returns a POST request in the strictest form of HTTP/1.1, with the given extra header
// fields.
func post(target, body string, fields ...string) string {
	head := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: localhost:6970\r\nContent-Length: %d\r\n", target, len(body))
	return head + strings.Join(append(fields, ""), "\r\n") + "\r\n" + body
}

func plainPushes() []string {
	return []string{
		post("/v1/push/k?expire=0", "1"),
		post("/v1/push/k?expire=0", "2"),
		post("/v1/push/k?expire=60", "3"),
		post("/v1/push/a%2Fb", "hello", "User-Agent: curl/8", "Accept: */*"),
		post("/v1/push/away", "x", "Connection: keep-alive"),
		post("/v1/push/late", "x"),
		post("/v1/push", `{"messages":[{"keys":["k","a","away"],"payload":4},{"key":"away","payload":4},{"key":"k","base64":"NQ==","expire":0}]}`),
		post("/1/admin/push/private?key=k&expire=60", "6"),
		post("/1/admin/push/private?key=late&expire=60", "6"),
		post("/admin/push?expire=0&key=k", "7"),
		post("/1/admin/push/mprivate?expire=5", `{"m":"8","k":"k,a,away"}`),
	}
}

// otherRequests returns requests that go to net/http and leave the connection open.
func otherRequests() []string {
	return []string{
		post("/v1/push/k?expire=0", "10", "Content-Encoding: identity"),
		post("/v1/push/k?expire=no", "11"),
		post("/v1/keys/k/nothing", "12"),
		post("/v1/push/k?expire=0", strings.Repeat("13", 20<<10)),
		post("/v1/push/k?expire=0", "14", "Origin: https://evil.example"),
		post("/v1/push", "no JSON"),
		"PUT /v1/push/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n",
		"GET /no HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"POST /v1/push/k?expire=0 HTTP/1.1\nHost: localhost\nContent-Length: 2\n\n16",
		post("/v1/push/k?expire=0", "17", "Expect: 100-continue"),
		"\r\n" + post("/v1/push/k?expire=0", "22"),
	}
}

// lastRequests returns requests that go to net/http and make it close the connection.
func lastRequests() []string {
	return []string{
		post("/v1/push/k?expire=0", "18", "Connection: close"),
		"POST /v1/push/k?expire=0 HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n15\r\n0\r\n\r\n",
		post("/v1/push/k?expire=0", "19", "Transfer-Encoding: chunked"),
		post("/v1/push/k?expire=0", "20", "Content-Length: 3"),
		"POST /v1/push/k?expire=0 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\n21",
		"POST /v1/push/k?expire=0 HTTP/1.1\r\nHost: loc",
		"",
	}
}

// Any mix of plain pushes, other requests and incomplete requests gets the same answers and pushes
// the same messages, whether the loops or net/http serve the plain pushes.
func TestLoopsAnswerAsNetHTTPDoes(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
		loops, plain := startAdmin(t, engine, true, nil), startAdmin(t, engine, false, nil)
		subscribers := []*subscriberConn{listen(t, loops, "k"), listen(t, plain, "k")}
		plainOnes, others, last := plainPushes(), otherRequests(), lastRequests()
		for range 50 {
			var sent []string
			for range 1 + random.IntN(8) {
				sent = append(sent, plainOnes[random.IntN(len(plainOnes))])
			}
			for range random.IntN(3) {
				sent = append(sent, others[random.IntN(len(others))])
			}
			sent = append(sent, last[random.IntN(len(last))])
			all := strings.Join(sent, "")
			got, want := loops.exchange(t, splitRandomly(random, all)...), plain.exchange(t, all)
			if maskVariableParts(got) != maskVariableParts(want) {
				t.Fatalf("%q\nloops answer    %q\nnet/http answers %q", sent, got, want)
			}
			got, want = receivedMessages(t, loops, subscribers[0]), receivedMessages(t, plain, subscribers[1])
			if got != want {
				t.Fatalf("%q\nloops push    %s\nnet/http pushes %s", sent, got, want)
			}
		}
		if n := loops.Stats.PushRequests.Load(); n < 50 {
			t.Errorf("loops served %d requests", n)
		}
	})
}

// splitRandomly splits b into pieces of random length.
func splitRandomly(random *rand.Rand, b string) (pieces []string) {
	for len(b) > 0 {
		n := min(len(b), 1+random.IntN(1+random.IntN(2000)))
		pieces, b = append(pieces, b[:n]), b[n:]
	}
	return pieces
}

func listen(t *testing.T, a *admin, key string) *subscriberConn {
	t.Helper()
	d, err := subscribe(a.addr, key, -1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

// receivedMessages returns the messages that d has received so far.
func receivedMessages(t *testing.T, a *admin, d *subscriberConn) string {
	t.Helper()
	a.push(t, "k", `"end"`, 0)
	var all []string
	d.SetDeadline(time.Now().Add(timeout))
	for {
		head, err := d.r.ReadString('\n')
		if err != nil {
			t.Fatalf("%v after %q", err, all)
		}
		var size int
		fmt.Sscanf(head, "$%d", &size)
		body := make([]byte, size+2)
		if _, err := io.ReadFull(d.r, body); err != nil {
			t.Fatal(err)
		}
		text, _, _ := strings.Cut(string(body), `,"mid"`)
		if text == `{"msg":"end"` {
			return fmt.Sprint(all)
		}
		all = append(all, text)
	}
}

// Pipelined pushes of one connection, stored and unstored, reach subscribers in order, even on
// different loops.
func TestPipelinedPushesKeepTheirOrder(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		// MaxPendingMessages is raised to this number, so that no subscriber is closed as slow.
		const pushes = 2000
		a := startAdmin(t, engine, true, func(cfg *gateway.Config) { cfg.Limits.MaxPendingMessages = pushes })
		subscribers := []*subscriberConn{listen(t, a, "k"), listen(t, a, "k")}
		var all strings.Builder
		for i := range pushes {
			all.WriteString(post(fmt.Sprintf("/v1/push/k?expire=%d", i%3), fmt.Sprint(`"`, i, `"`)))
		}
		if got := strings.Count(a.exchange(t, all.String()), "HTTP/1.1 200 OK"); got != pushes {
			t.Errorf("%d pushes were answered, want %d", got, pushes)
		}
		for _, d := range subscribers {
			for i := range pushes {
				if _, _, text, _, err := d.next(); text != fmt.Sprint(i) {
					t.Fatalf("message %d is %q, %v", i, text, err)
				}
			}
		}
	})
}

// A publisher that does not read its answers uses limited memory, is eventually closed, and delays
// no other publisher.
func TestPublisherThatNeverReadsIsClosed(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		a := startAdmin(t, engine, false, func(cfg *gateway.Config) { cfg.IdleTimeout = time.Second })
		// Only unread answers have a short timeout, so a pause between two requests closes nothing.
		p := &httppush.Protocol{Pushers: a.pushers, Requests: &a.Stats.PushRequests, Idle: time.Hour}
		a.ln.ServeFirst(gateway.Service{Protocol: p, Match: p.Match, Requests: true})
		c, err := (&net.Dialer{Control: gateway.SmallBuffers}).Dial("tcp", a.pushAddr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.SetDeadline(time.Now().Add(timeout))
		request := strings.Repeat(post("/v1/push/k?expire=0", "x"), 100)
		for err == nil {
			_, err = io.WriteString(c, request)
		}
		if got := a.Stats.Closed[gateway.Slow].Load(); got != 1 {
			t.Errorf("%d connections were closed as slow, want 1; writing ended with %v", got, err)
		}
		if got := a.exchange(t, post("/v1/push/k?expire=0", "x")); !strings.HasPrefix(got, "HTTP/1.1 200") {
			t.Errorf("another publisher got %q", got)
		}
	})
}

func TestSilentPublisherTimesOut(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		a := startAdmin(t, engine, true, func(cfg *gateway.Config) { cfg.IdleTimeout, cfg.ReadTimeout = time.Second, time.Second })
		for _, sent := range []string{"", "POST /v1/pu"} {
			c, err := net.Dial("tcp", a.pushAddr)
			if err != nil {
				t.Fatal(err)
			}
			c.SetDeadline(time.Now().Add(timeout))
			io.WriteString(c, post("/v1/push/k?expire=0", "x")+sent)
			if got, err := io.ReadAll(c); err != nil || strings.Count(string(got), "HTTP/1.1 ") != 1 {
				t.Errorf("after a push and %q: %q, %v; want one answer and the end", sent, got, err)
			}
			c.Close()
		}
		awaitConnections(t, a.server, 0)
		if got := a.Stats.Closed[gateway.HTTPTimeout].Load(); got != 2 {
			t.Errorf("%d connections were closed for it, want 2", got)
		}
	})
}

// After EndPushes, further pushes are not answered, and the publisher's connection is closed.
func TestEndPushesClosesPublishers(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		a := startAdmin(t, engine, true, nil)
		c, err := net.Dial("tcp", a.pushAddr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.SetDeadline(time.Now().Add(timeout))
		io.WriteString(c, post("/v1/push/k?expire=60", "x"))
		first := make([]byte, len("HTTP/1.1 200 OK"))
		if _, err := io.ReadFull(c, first); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		a.EndPushes(ctx)
		io.WriteString(c, post("/v1/push/k?expire=60", "too late"))
		rest, err := io.ReadAll(c)
		if err != nil || strings.Contains(string(rest), "HTTP/1.1") || ctx.Err() != nil {
			t.Errorf("after the end of pushes: %q, %v, %v; want no further answer, and the end", rest, err, ctx.Err())
		}
	})
}
