package gateway

import "testing"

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
	for name, c := range map[string]*conn{"ordinary": ordinary, "encrypted": encrypted, "reserved": reserved} {
		r := f.setup.parseInPlace(f.loop, c, []byte("GET /v1/sub HTTP/1.1\r\nHost: node\r\n\r\n"))
		if got, want := r != nil, c == ordinary; got != want {
			t.Errorf("%s: the request is served in place: %v, want %v", name, got, want)
		}
	}
}
