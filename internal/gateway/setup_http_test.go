package gateway

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/base/trust"
)

func TestHeadersEndOnlyWithAnEmptyLine(t *testing.T) {
	t.Parallel()
	for input, want := range map[string]int{"A\r\n\r\nbody": 5, "A\n\nbody": 3, "A\r\n\r": 0, "A\r\n\rB: c\r\n": 0} {
		if got := headersSize([]byte(input)); got != want {
			t.Errorf("headersSize(%q) = %d, want %d", input, got, want)
		}
	}
}

// newProxiedRequest returns a listener that admits one connection per address, and a request that
// its trusted proxy has forwarded.
func newProxiedRequest() (*Listener, *http.Request) {
	g, limits := newIdleGateway(Config{}), testLimits()
	limits.MaxPerAddress, limits.TrustedProxies = 1, []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}
	g.SetLimits(limits)
	r := httptest.NewRequest(http.MethodGet, "/v1/sub", nil)
	r.RemoteAddr = "192.0.2.1:1234"
	r.Header.Set("X-Forwarded-For", "198.51.100.1")
	return &Listener{g: g}, r
}

func TestAllOriginsAreAllowedByDefault(t *testing.T) {
	t.Parallel()
	ln, r := newProxiedRequest()
	r.Header.Set("Origin", "https://example.com")
	if err := ln.g.CheckOrigin(r); err != nil {
		t.Errorf("CheckOrigin = %v, want nil", err)
	}
}

func TestClientIsUnknownIfForwardingHeadersDisagree(t *testing.T) {
	t.Parallel()
	ln, r := newProxiedRequest()
	r.Header.Set("Forwarded", "for=198.51.100.2")
	if got := ln.g.ClientOf(r); got.IsValid() {
		t.Errorf("ClientOf = %v, want no address", got)
	}
}

func TestRequestBeyondTheLimitOfItsAddressCannotSubscribe(t *testing.T) {
	t.Parallel()
	ln, r := newProxiedRequest()
	subscribe := func(situation string, r *http.Request) {
		err := ln.Subscribe(httptest.NewRecorder(), r, plainProtocol{}, nil, nil)
		if refusal, ok := errors.AsType[*Refusal](err); !ok || refusal.why != AddressLimit {
			t.Errorf("%s: Subscribe = %v, want a refusal for %v", situation, err, AddressLimit)
		}
	}

	subscribe("in the reserve", r.WithContext(context.WithValue(t.Context(), httpConnKey{}, &httpConn{origin: reservedOrigin()})))
	if _, err := ln.checkClient(r); err != nil {
		t.Fatalf("the first connection is refused: %v", err)
	}
	subscribe("the second connection", r)
	if got := ln.g.Stats.Closed[AddressLimit].Load(); got != 2 {
		t.Errorf("%d refusals are counted, want 2", got)
	}
}

func TestRefusedRequestDoesNotCountTowardsTheLimitOfItsAddress(t *testing.T) {
	t.Parallel()
	ln, r := newProxiedRequest()
	ln.g.RejectSubscribers(new(Rejection))
	for attempt := range 2 {
		err := ln.Subscribe(httptest.NewRecorder(), r, plainProtocol{}, nil, nil)
		if refusal, ok := errors.AsType[*Refusal](err); !ok || refusal.why != Draining {
			t.Errorf("attempt %d: Subscribe = %v, want a refusal for %v", attempt, err, Draining)
		}
	}
}

func TestFeedReachesOnlyTheSendersConnection(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.g.loops = loopSet{f.loop}
	c := f.dialSpeaking(lineProtocol{}, 0)
	for _, tt := range []struct {
		name      string
		loopIndex int
		isClient  bool
		want      string
	}{
		{"its own connection", 0, true, "<1>"},
		{"the connection of another client", 0, false, ""},
		{"a loop that does not exist", 1, true, ""},
	} {
		found := f.g.Feed(t.Context(), numberOf(tt.loopIndex, c.id), func(any) bool { return tt.isClient }, []byte("i<1>\n"))
		if want := tt.want != ""; found != want {
			t.Errorf("%s: Feed = %v, want %v", tt.name, found, want)
		}
		f.turn()
		f.want(c, tt.want)
	}
}

func TestClientIsTheAddressThatATrustedProxyHasForwarded(t *testing.T) {
	t.Parallel()
	ln, r := newProxiedRequest()
	if got, want := ln.g.ClientOf(r).Addr().String(), "198.51.100.1"; got != want {
		t.Errorf("ClientOf = %s, want %s", got, want)
	}
}

// requestInPlace returns a new connection whose request, with the given header, is served in place.
func (f *redisLoop) requestInPlace(header string, handler http.HandlerFunc) *conn {
	f.ln.ServeInPlace(&http.Server{
		Handler:     handler,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return trust.NewContext(ctx, trust.FromConn(c)) },
		ConnState:   func(net.Conn, http.ConnState) {},
	}, "GET /")
	c := f.dial()
	f.sendRaw(c, "GET / HTTP/1.1\r\nHost: node\r\n"+header+"\r\n\r\n")
	return c
}

func TestOpenedConnectionRemembersThatAProxyHasForwardedIt(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]bool{"Via: 1.1 proxy": true, "Accept: */*": false} {
		f := newRedisLoop(t)
		c := f.requestInPlace(header, func(w http.ResponseWriter, r *http.Request) {
			if err := f.ln.Open(w, r, plainProtocol{}, nil, []byte("head"), nil); err != nil {
				t.Error(err)
			}
		})
		if got := (Session{f.loop, c}).IsForwarded(); got != want {
			t.Errorf("with %q, IsForwarded() = %t, want %t", header, got, want)
		}
	}
}

func TestResponseThatIsTruncatedInPlaceEndsAfterAPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newRedisLoop(t)
		c := f.requestInPlace("Accept: */*", func(w http.ResponseWriter, _ *http.Request) { SendTruncated(w, []byte("notice")) })
		f.want(c, "notice")
		before := c.state

		time.Sleep(truncationPause)
		synctest.Wait()
		f.turn()
		if before != flushing || c.state != lingering {
			t.Errorf("the state is %v during the pause and %v after it, want %v and %v", before, c.state, flushing, lingering)
		}
	})
}

func TestFeedLimitsOnlyInputThatPilesUp(t *testing.T) {
	t.Parallel()
	f, limits := newRedisLoop(t), testLimits()
	limits.MaxPendingBytes = 100
	f.g.SetLimits(limits)
	f.g.loops = loopSet{f.loop}
	c := f.dialSpeaking(lineProtocol{}, 0)
	long := "i<1>" + strings.Repeat("x", limits.MaxPendingBytes) + "\n"
	for _, step := range []struct {
		name, input string
		isClient    bool
		want        Reason
	}{
		{"a long request and the start of another", long + "i", true, 0},
		{"the input of another client", long, false, 0},
		{"more input", long, true, Memory},
	} {
		f.g.Feed(t.Context(), numberOf(0, c.id), func(any) bool { return step.isClient }, []byte(step.input))
		f.turn()
		if c.why != step.want {
			t.Fatalf("after %s, the connection is closed for %q, want %q", step.name, c.why, step.want)
		}
	}
}
