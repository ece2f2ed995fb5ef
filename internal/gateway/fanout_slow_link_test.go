package gateway

import (
	"encoding/binary"
	"testing"
	"time"
)

// TCP has acknowledged all of the 100 kB that were written.
func TestRoomOnALink(t *testing.T) {
	t.Parallel()
	slow := link{arrived: 100_000, slowUntil: time.Hour}
	answered := link{arrived: 99_000, pinged: 99_000, ponged: 99_000, usesPongsUntil: time.Hour}
	for _, tt := range []struct {
		name      string
		link      link
		isShort   bool
		isUnknown bool
		change    func(*conn)
		want      int
	}{
		{name: "idle", link: link{arrived: 100_000}, want: baseWindow},
		{name: "closed", change: func(c *conn) { c.flags |= ended }},
		{name: "shortage", isShort: true, want: maxWrite},
		{name: "shortage and a client that lags", isShort: true, change: func(c *conn) { c.out = &outputQueue{lag: maxLag} }},
		{name: "a system that reports nothing", isUnknown: true, want: maxWrite},
		{name: "shortage on a slow link", link: slow, isShort: true, want: slowBaseWindow},
		{name: "held-back output on a slow link", link: slow, isShort: true, change: func(c *conn) { c.out = new(outputQueue) }},
		{name: "an unanswered ping", link: link{arrived: 90_000, pinged: 99_000, ponged: 90_000, usesPongsUntil: time.Hour}, want: baseWindow - 10_000},
		{name: "no unanswered ping", link: answered, want: baseWindow},
		{name: "deferred messages", link: answered, change: func(c *conn) { c.ensureAux().deferred = new(deferredMessages) }, want: baseWindow - 1000},
	} {
		f, _, e := newReceivingConn(t)
		c := f.add(&Listener{kind: Public}, 2)
		e.Acknowledged, e.Unacknowledged = 100_000, 0
		e.IsKnown = !tt.isUnknown
		*f.slow.linkOf(c) = tt.link
		if tt.isShort {
			f.g.sockets.shortAt.Store(1)
		}
		if tt.change != nil {
			tt.change(c)
		}
		if got := f.slow.measureRoom(f.loop, c, 0); got != tt.want {
			t.Errorf("%s: measureRoom() = %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestLinkIsPingedOnlyBehindAProxyAndAfterEnoughOutput(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		flags    flags
		hasProxy bool
		written  uint64
		want     string
	}{
		{isWebSocket, true, minPingedBytes, "\x89\x08\x00\x00\x00\x00\x00\x00\x08\x00"},
		{isWebSocket, true, minPingedBytes - 1, ""},
		{isWebSocket, false, minPingedBytes, ""},
		{0, true, minPingedBytes, ""},
	} {
		f := newRedisLoop(t)
		c, k := f.dialWith(plainProtocol{}), link{written: tt.written}
		c.flags |= tt.flags
		f.peers.SetOrigin(c, origin{hasProxyHeader: tt.hasProxy})
		k.ping(f.loop, c, 0)
		f.turn()
		f.want(c, tt.want)
	}
}

func TestOnlyAPongThatAnswersAPingAcknowledgesOutput(t *testing.T) {
	t.Parallel()
	number := func(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }
	for payload, want := range map[string]uint64{number(5000): 5000, number(5001): 0, number(5000) + "x": 0, "": 0} {
		var policies slowPolicies
		c := new(conn)
		policies.HandlePong(c, []byte(payload)) // The link has not been measured yet.
		k := policies.linkOf(c)
		k.pinged = 5000
		policies.HandlePong(c, []byte(payload))
		if k.ponged != want {
			t.Errorf("the pong %q has acknowledged %d bytes, want %d", payload, k.ponged, want)
		}
	}
}

// The proxy has acknowledged all of the 100 kB that were written.
func TestLinkBehindAProxyWaitsAWhileForItsFirstPong(t *testing.T) {
	t.Parallel()
	f, c, e := newReceivingConn(t)
	e.Acknowledged, e.Unacknowledged = 100_000, 0
	c.flags |= isWebSocket
	f.peers.SetOrigin(c, origin{hasProxyHeader: true})
	*f.slow.linkOf(c) = link{arrived: 100_000}
	f.slow.measureRoom(f.loop, c, 0) // This sends the ping.

	if room := f.slow.measureRoom(f.loop, c, 0); room > 0 {
		t.Errorf("before the pong, there is room for %d bytes, want none", room)
	}
	if room := f.slow.measureRoom(f.loop, c, firstPongTimeout); room < baseWindow {
		t.Errorf("after the timeout, there is room for %d bytes, want at least %d", room, baseWindow)
	}
}

func TestNewConnectionInheritsNoUsedWindow(t *testing.T) {
	t.Parallel()
	var policies slowPolicies
	old := new(conn)
	policies.leaveRoom(old, 0)
	policies.Forget(old)
	if !policies.takeRoom(&conn{index: old.index}, baseWindow) {
		t.Error("the next connection with the same index lacks its first window")
	}
}

// libwebsockets ignores a ping that arrives before it has answered the previous one.
func TestUnansweredPingIsRepeated(t *testing.T) {
	t.Parallel()
	const ping = "\x89\x08\x00\x00\x00\x00\x00\x00\x20\x00"
	for _, tt := range []struct {
		name   string
		ponged uint64
		now    time.Duration
		want   string
	}{
		{"a recent ping", 4096, pingRepeatPause, ""},
		{"an unanswered ping", 4096, pingRepeatPause + 1, ping},
		{"an answered ping", 8192, pingRepeatPause + 1, ""},
		{"a client that answers none", 4096, firstPongTimeout, ""},
	} {
		f := newRedisLoop(t)
		c, k := f.dialWith(plainProtocol{}), link{written: 8192, pinged: 8192, ponged: tt.ponged, usesPongsUntil: firstPongTimeout}
		c.flags |= isWebSocket
		f.peers.SetOrigin(c, origin{hasProxyHeader: true})
		k.ping(f.loop, c, tt.now)
		f.turn()
		if got := f.got[c.fd].String(); got != tt.want {
			t.Errorf("%s: the client got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestLoopThatLagsPingsAFastLinkRarely(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		link link
		want bool
	}{
		{link{written: maxPassBytes}, false},
		{link{written: laggingPingedBytes}, true},
		{link{written: minPingedBytes, slowUntil: time.Hour}, true},
	} {
		f := newRedisLoop(t)
		c := f.dialWith(plainProtocol{})
		c.flags |= isWebSocket
		f.peers.SetOrigin(c, origin{hasProxyHeader: true})
		f.fanout.lag.Start(f.loop, new(fanoutPass))
		tt.link.ping(f.loop, c, time.Since(f.start)+minLag)
		f.turn()
		if isPinged := f.got[c.fd].Len() > 0; isPinged != tt.want {
			t.Errorf("%+v: the client got a ping: %t, want %t", tt.link, isPinged, tt.want)
		}
	}
}
