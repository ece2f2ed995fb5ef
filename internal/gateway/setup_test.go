package gateway

import (
	"log/slog"
	"math"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// reservedOrigin returns the origin of a connection in the reserve that has sent no API key.
func reservedOrigin() origin {
	return origin{place: &reservePlace{why: AddressLimit, release: func() {}}}
}

func TestSubscriberCannotUseTheReserve(t *testing.T) {
	t.Parallel()
	for name, request := range map[string][]byte{"RESP": subCommand("k"), "WebSocket": upgradeRequest("k")} {
		f := newRedisLoop(t)
		f.ln.kind = Public
		c := f.dial()
		f.peers.SetUnproven(f.loop, c, reservedOrigin())
		f.input(c, request)
		if c.why != AddressLimit {
			t.Errorf("%s: the connection is closed for %q, want %q", name, c.why, AddressLimit)
		}
	}
}

func TestServiceForHTTPRequestsGetsNoOtherInput(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.ln.ServeFirst(Service{Protocol: plainProtocol{}, Match: func([]byte) Match { return Yes }, Requests: true})
	c := f.dial()
	f.send(c, "PING")
	f.want(c, "+PONG\r\n")
}

func TestMatchCommandWaitsOnlyForInputThatMayStillMatch(t *testing.T) {
	t.Parallel()
	for first, want := range map[string]Match{
		"*1\r\n$4\r\nLINK\r\n": Yes, "*1\r\n$4\r\nli": NeedMore, "*1000": NeedMore, "*10000000000000000": No,
	} {
		if got := MatchCommand("link")([]byte(first)); got != want {
			t.Errorf("the match of %q is %d, want %d", first, got, want)
		}
	}
}

func TestClosedConnectionsDoNotPileUpInTheAdmissionQueue(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	for range 10 * maxAdmissionsPerTurn {
		c := f.dial()
		f.setup.AdmitOrQueue(f.loop, c)
		f.closeNow(c, PeerClosed)
	}
	if got := f.setup.waiting.Len(); got > 2 {
		t.Errorf("%d closed connections wait for admission, want at most 2", got)
	}
}

func TestOnlyPlainConnectionsWithinTheLimitsAreServedInPlace(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	ordinary, encrypted, reserved := f.dial(), f.dial(), f.dial()
	encrypted.flags |= isEncrypted
	f.peers.SetUnproven(f.loop, reserved, reservedOrigin())
	for name, c := range map[string]*conn{"ordinary": ordinary, "encrypted": encrypted, "reserved": reserved, "net engine": {fd: -1}} {
		r := f.setup.parseInPlace(f.loop, c, []byte("GET /v1/sub HTTP/1.1\r\nHost: node\r\n\r\n"))
		if got, want := r != nil, c == ordinary; got != want {
			t.Errorf("%s: the request is served in place: %v, want %v", name, got, want)
		}
	}
}

func TestWaitingClientKeepsItsPlaceUntilItLeaves(t *testing.T) {
	t.Parallel()
	const maxJoining = 4
	f := newRedisLoop(t)
	first, second := f.dial(), f.dial()
	from := f.peers.Address(f.loop, first)
	f.g.admission.SetLimits(maxJoining, math.MaxInt64)
	for range maxJoining {
		f.g.admission.Begin(from)
	}
	f.setup.AdmitOrQueue(f.loop, first)

	f.g.admission.End(from)
	f.setup.AdmitOrQueue(f.loop, second)
	if second.state != awaitsAdmission {
		t.Error("a new client has overtaken a waiting client with the same address")
	}

	f.g.admission.Begin(from)
	f.closeNow(first, PeerClosed)
	f.alarmAt = time.Time{}
	f.setup.AdmitWaiting(f.loop)
	if got := f.setup.waiting.Len(); got != 1 || f.alarmAt.IsZero() {
		t.Errorf("%d clients wait after the first has left, with an alarm at %v; want 1 and an alarm", got, f.alarmAt)
	}

	f.g.admission.End(from)
	f.setup.AdmitWaiting(f.loop)
	if second.flags&paused != 0 {
		t.Error("the admitted client is not read")
	}
}

func TestTLSClientLearnsThatThePortHasNoTLS(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dial()
	f.sendRaw(c, "\x16\x03\x01")
	if got := f.got[c.fd].String(); !strings.Contains(got, "this port does not use TLS") {
		t.Errorf("the client got %q, want an explanation", got)
	}
}

// socketlessEngine lets a loop begin a handover, although there is no socket to hand over.
type socketlessEngine struct{ poller }

func (socketlessEngine) detach(*loop, *conn) (net.Conn, error) { return nil, net.ErrClosed }

func TestLoopServesOnlyWebSocketHandshakesAtTheirPath(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		part, changed string
		want          flags
	}{
		{"Upgrade: websocket", "Upgrade: WebSocket", isWebSocket},
		{"Upgrade: websocket", "Accept: */*", detached},
		{"GET", "PUT", detached},
	} {
		f := newRedisLoop(t)
		f.ln.kind, f.poll = Public, socketlessEngine{f.poll}
		c := f.dial()
		f.input(c, []byte(strings.Replace(string(upgradeRequest("k")), tt.part, tt.changed, 1)))
		if got := c.flags & (isWebSocket | detached); got != tt.want {
			t.Errorf("with %q, the flags are %b, want %b", tt.changed, got, tt.want)
		}
	}
}

func TestChunkedRequestIsNotServedInPlace(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	if r := f.setup.parseInPlace(f.loop, f.dial(), []byte("POST /v1/sub HTTP/1.1\r\nHost: node\r\nTransfer-Encoding: chunked\r\n\r\n")); r != nil {
		t.Errorf("the request %+v is served in place", r)
	}
}

func TestHandlerThatAbortsInPlaceIsNotLoggedAsABug(t *testing.T) {
	t.Parallel()
	for cause, wantLog := range map[error]bool{http.ErrAbortHandler: false, net.ErrClosed: true} {
		var log strings.Builder
		handler := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(cause) })
		new(inPlaceWriter).serve(handler, nil, slog.New(slog.NewTextHandler(&log, nil)))
		if isLogged := log.Len() > 0; isLogged != wantLog {
			t.Errorf("after a panic with %q, the log is %q; want a line: %t", cause, log.String(), wantLog)
		}
	}
}

func TestWebSocketRemembersThatAProxyHasForwardedIt(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.ln.kind = Public
	c := f.dial()
	f.sendRaw(c, strings.Replace(string(upgradeRequest("k")), "Host:", "Via: 1.1 proxy\r\nHost:", 1))
	if !(Session{f.loop, c}).IsForwarded() {
		t.Error("IsForwarded() = false, want true")
	}
}
