package gateway_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/protocol/sse"
	"gopush/internal/web"
)

// newEventServer returns a server that subscribes each request through ln.
func newEventServer(t *testing.T, g *server, ln *gateway.Listener) *http.Server {
	events := sse.Config{
		Listener: ln, Now: g.hub.Position, Responses: web.NewMetrics(nil),
		MaxKeyBytes: func() int { return 255 }, MaxSubscriptions: func() int { return 0 },
	}
	s := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := events.Subscribe(w, r); err != nil {
				t.Errorf("%s is refused before it reaches a loop: %v", r.URL, err)
			}
		}),
		ConnContext: web.ConnContext,
		ConnState:   func(net.Conn, http.ConnState) {},
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// serveEventStreams starts a public listener with the route GET /v1/sub, and returns its address.
func serveEventStreams(t *testing.T, g *server) (addr string) {
	t.Helper()
	ln, addr := listenAs(t, g.Gateway, gateway.EngineAuto, gateway.Public)
	s := newEventServer(t, g, ln)
	ln.ServeInPlace(s, "GET /v1/sub?")
	go s.Serve(ln)
	return addr
}

func requestStream(t *testing.T, addr, query string) net.Conn {
	t.Helper()
	return send(t, addr, "GET /v1/sub?"+query+" HTTP/1.1\r\nHost: node\r\n\r\n")
}

func wantStatus(t *testing.T, c net.Conn, want int) {
	t.Helper()
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || response.StatusCode != want {
		t.Fatalf("got %+v, %v, want the status %d", response, err, want)
	}
}

func TestEventStreamLearnsOfWrongNodeOnlyWithValidToken(t *testing.T) {
	t.Parallel()
	g, f, _ := startRemoteWithTokens(t)
	addr := serveEventStreams(t, g)
	f.answer <- &message.WrongNode{Key: "k"}
	wantStatus(t, requestStream(t, addr, "key=k&token=bad"), http.StatusForbidden)
	wantStatus(t, requestStream(t, addr, "key=k&token=good"), http.StatusMisdirectedRequest)
}

func TestHTTP2ClientLeavesTheWrongNode(t *testing.T) {
	t.Parallel()
	g, f := startRemote(t, gateway.EngineAuto, nil)
	f.answer <- &message.WrongNode{Key: "k"}
	ln, addr := listenAs(t, g.Gateway, gateway.EngineAuto|overTLS, gateway.Public)
	s := newEventServer(t, g, ln)
	go s.Serve(ln.ServeHTTP2(s))

	// The address is that of a relay, which adds TLS.
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	c, err := transport.NewClientConn(t.Context(), "http", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	isOpen, markClosed := context.WithCancel(t.Context())
	defer markClosed()
	c.SetStateHook(func(c *http.ClientConn) {
		if c.Err() != nil {
			markClosed()
		}
	})

	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://node/v1/sub?key=k", nil)
	response, err := c.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusMisdirectedRequest {
		t.Fatalf("got %+v, %v, want the status 421", response, err)
	}
	response.Body.Close()
	select {
	case <-isOpen.Done():
	case <-time.After(timeout):
		t.Error("the connection stays open, so the client's next request would reach the same node")
	}
}

func TestLoopVerifiesOnlyTheFirstTokenOfARequest(t *testing.T) {
	t.Parallel()
	g, f, access := startRemoteWithTokens(t)
	close(f.answer)
	addr := serveEventStreams(t, g)

	both, onlyB := signJWT(`{"sub":"ann","channels":["a","b"]}`), signJWT(`{"sub":"ann","channels":["b"]}`)
	for _, tt := range []struct {
		name, tokens string
		status       int
		inPool       int64
	}{
		{"one token for both keys", both, http.StatusOK, 0},
		{"a token for each key", both + "&token=" + onlyB, http.StatusOK, 1},
		{"a token that lacks a key", signJWT(`{"sub":"ann","channels":["a"]}`), http.StatusForbidden, 1},
		{"an expired token", signJWT(`{"sub":"ann","channels":["a","b"],"exp":1700000000}`), http.StatusForbidden, 2},
		{"a wrong signature", both + "AAAA", http.StatusForbidden, 2},
	} {
		access.verified.Store(0)
		wantStatus(t, requestStream(t, addr, "key=a&key=b&token="+tt.tokens), tt.status)
		if got := access.verified.Load(); got != tt.inPool {
			t.Errorf("%s: the pool has verified %d keys, want %d", tt.name, got, tt.inPool)
		}
	}
}

// hangingAccess is an Access whose store does not answer until the channel "answers" is closed.
type hangingAccess struct {
	gateway.Access
	answers chan struct{}
}

func (hangingAccess) WantsToken(j *gateway.Join) bool { return j.Token != "" }

func (a hangingAccess) Verify(context.Context, *gateway.Join) (message.Credential, error) {
	<-a.answers
	return message.Credential{}, message.ErrToken
}

func TestPagesThatWaitForTheirTokensDelayNoMessage(t *testing.T) {
	t.Parallel()
	access := hangingAccess{newGuard(nil), make(chan struct{})}
	g := start(t, gateway.EngineAuto, func(cfg *gateway.Config) {
		cfg.Access, cfg.Loops = access, 1
		cfg.Limits.FirstPacketTimeout = 2 * time.Second
	})
	addr := serveEventStreams(t, g)

	pages := make([]net.Conn, 40)
	for i := range pages {
		pages[i] = requestStream(t, addr, fmt.Sprint("key=k&token=wrong", i))
	}
	func() {
		defer close(access.answers)
		// A silent client shows when first_packet_timeout has passed, which must not end the pages.
		if n, _ := send(t, addr, "").Read(make([]byte, 1)); n > 0 {
			t.Fatal("a silent client has got an answer")
		}

		subscriber, err := subscribe(g.addr, "k", -1)
		if err != nil {
			t.Fatal(err)
		}
		defer subscriber.Close()
		g.push(t, "k", `"hello"`, 0)
		wantTexts(t, "the subscriber", readTexts(t, subscriber, 1), "hello")
	}()

	for _, page := range pages {
		wantStatus(t, page, http.StatusForbidden)
	}
}

// failingAccess cannot check the token "unchecked", and its hook for the key "unanswered" fails.
type failingAccess struct{ gateway.Access }

func (failingAccess) WantsToken(j *gateway.Join) bool { return j.Token == "unchecked" }

func (failingAccess) Verify(context.Context, *gateway.Join) (message.Credential, error) {
	return message.Credential{}, errors.New("the store is down")
}

func (a failingAccess) Review(s gateway.Session, joins []gateway.Join) {
	a.Access.Review(s, joins)
	if j := &joins[0]; j.Key == "unanswered" && !j.WasAsked() {
		j.Ask = func(context.Context, *gateway.Join) error { return errors.New("the backend is down") }
	}
}

func TestEventSourceLearnsWhichCheckHasFailed(t *testing.T) {
	t.Parallel()
	g := start(t, gateway.EngineAuto, func(cfg *gateway.Config) { cfg.Access = failingAccess{newGuard(nil)} })
	addr := serveEventStreams(t, g)

	for query, want := range map[string]string{
		"key=k&token=unchecked":                        `{"end":"unavailable","retry_after":1}`,
		"key=a&key=b&after=7-0&token=&token=unchecked": `{"end":"unavailable","retry_after":1}`,
		"key=unanswered":                               `{"end":"auth_failed","retry_after":5}`,
	} {
		c := send(t, addr, "GET /v1/sub?after=7-0&"+query+" HTTP/1.1\r\nHost: node\r\nAccept: text/event-stream\r\n\r\n")
		response, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		// The last chunk must be missing, so that libraries reconnect.
		body, err := io.ReadAll(response.Body)
		events := string(body)
		endsOnce := strings.HasSuffix(events, want+"\n\n") && strings.Count(events, "event: end") == 1
		if !endsOnce || !strings.Contains(events, "id: 7-0") || err != io.ErrUnexpectedEOF {
			t.Errorf("%s: got %s %q, %v, want the client's position and %s", query, response.Status, events, err, want)
		}
	}
}
