package gateway

import (
	"testing"
	"time"

	"gopush/internal/gateway/poll"
)

func TestOnlyUnreadOutputExceedsLimits(t *testing.T) {
	t.Parallel()
	const maxBytes, maxMessages = 1 << 20, 4 // the limits of a fakeLoop
	full := outputQueue{bytes: maxBytes, messages: 1}
	for _, tt := range []struct {
		name                              string
		queue                             outputQueue
		isNotice                          bool // the new output is no message
		isShort, lags, isBackend, exceeds bool
	}{
		{name: "within both limits", queue: outputQueue{bytes: maxBytes - 1, messages: maxMessages - 1}},
		{name: "too many bytes", queue: full, exceeds: true},
		{name: "too many messages", queue: outputQueue{bytes: 1, messages: maxMessages}, exceeds: true},
		{name: "no message", queue: full, isNotice: true},
		{name: "nothing unread", queue: outputQueue{messages: maxMessages}},
		{name: "shortage", queue: full, isShort: true},
		{name: "shortage, and the client lags", queue: full, isShort: true, lags: true, exceeds: true},
		{name: "shortage, which spares backends", queue: full, isShort: true, isBackend: true, exceeds: true},
	} {
		f := newFakeLoop(t.Fatalf, "o")
		f.join("o", -1)
		l, c := f.loop, f.openConns()[0]
		if l.sender.IsBehind(l, c) {
			t.Fatal("a client without a queue is behind")
		}

		c.out = &tt.queue
		messages := 1
		if tt.isNotice {
			messages = 0
		}
		if tt.isShort {
			l.g.sockets.shortAt.Store(1)
		}
		if tt.lags {
			c.out.lag = maxLag
		}
		if tt.isBackend {
			c.flags |= flags(Admin) << kindShift
		}
		if got := l.sender.ExceedsLimits(l, c, 1, messages); got != tt.exceeds {
			t.Errorf("%s: ExceedsLimits() = %v, want %v", tt.name, got, tt.exceeds)
		}
	}
}

func TestStalledClientIsExcusedOnlyWhileItWaitsForTheNode(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name           string
		unacknowledged int
		queue          *outputQueue
		want           bool
	}{
		{"its output is held back", 0, &outputQueue{isWaiting: true}, true},
		{"it has not acknowledged earlier output", 1, &outputQueue{isWaiting: true}, false},
		{"its output is not held back", 0, &outputQueue{}, false},
		{"it has no output", 0, nil, false},
	} {
		f, c, e := newReceivingConn(t)
		e.Stalled, e.Unacknowledged = maxStall, tt.unacknowledged
		c.out = tt.queue
		if got := (Session{f.loop, c}).IsReceiving(); got != tt.want {
			t.Errorf("%s: IsReceiving() = %v, want %v", tt.name, got, tt.want)
		}
	}
}

// The first check finds 100 kB on their way. By the third, only later output is left.
func TestLaterOutputExcusesAClientOnlyInANewWait(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		change func(*conn)
		want   bool
	}{
		{"the same wait", func(*conn) {}, false},
		{"the client has sent a request", func(c *conn) { c.lastRequest++ }, true},
		{"the connection has begun to close", func(c *conn) { c.state = lingering }, true},
	} {
		f, c, e := newReceivingConn(t)
		s := Session{f.loop, c}
		s.IsReceiving()
		e.Acknowledged = 100_000
		s.IsReceiving()
		tt.change(c)
		if got := s.IsReceiving(); got != tt.want {
			t.Errorf("%s: IsReceiving() = %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestOnlyAClientThatReceivesIsFinishing(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		change func(*loop, *conn, *poll.Progress)
		want   bool
	}{
		{"it receives", func(*loop, *conn, *poll.Progress) {}, true},
		{"it has left", func(_ *loop, c *conn, _ *poll.Progress) { c.why = PeerClosed }, false},
		{"the node drains", func(l *loop, _ *conn, _ *poll.Progress) { l.g.RejectSubscribers(new(Rejection)) }, false},
		{"the node stops", func(l *loop, _ *conn, _ *poll.Progress) { l.drain.shuttingDown = true }, false},
		{"the kernel reports nothing", func(_ *loop, _ *conn, p *poll.Progress) { p.IsKnown = false }, false},
		{"it does not read", func(_ *loop, _ *conn, p *poll.Progress) { p.IsBlocked = true }, false},
		{"it has vanished", func(_ *loop, _ *conn, p *poll.Progress) { p.Stalled = maxStall }, false},
	} {
		f, c, e := newReceivingConn(t)
		tt.change(f.loop, c, &e.Progress)
		if got := f.sender.IsFinishing(f.loop, c); got != tt.want {
			t.Errorf("%s: IsFinishing() = %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestKernelKeepsOutputOnlyForClientsThatMayReadIt(t *testing.T) {
	t.Parallel()
	const never, now, later = time.Duration(-1), time.Duration(0), 2 * maxStall
	receiving := poll.Progress{Unacknowledged: 100_000}
	blocked := poll.Progress{Unacknowledged: 100_000, IsBlocked: true, Stalled: maxStall}
	for _, tt := range []struct {
		name                      string
		progress                  poll.Progress
		why                       Reason
		isWebSocket, hasAllowance bool
		discards                  time.Duration
	}{
		{name: "no output", why: Kicked, discards: never},
		{name: "receiving", progress: receiving, why: Kicked, isWebSocket: true, discards: later},
		{name: "vanished", progress: poll.Progress{Unacknowledged: 100_000, Stalled: maxStall}, why: Kicked, discards: now},
		{name: "vanished, with only a notice", progress: poll.Progress{Unacknowledged: 20, Stalled: maxStall}, why: Kicked, discards: later},
		{name: "a WebSocket that has given up", progress: receiving, why: PeerClosed, isWebSocket: true, discards: now},
		{name: "a response that has ended", progress: receiving, why: PeerClosed, discards: later},
		{name: "not reading", progress: blocked, why: Kicked, discards: now},
		{name: "not reading, within the allowance", progress: blocked, why: Kicked, hasAllowance: true, discards: never},
		{name: "slow", progress: receiving, why: Slow, discards: now},
		{name: "slow, within the allowance", progress: receiving, why: Slow, hasAllowance: true, discards: later},
		{name: "closed for memory", progress: receiving, why: Memory, discards: now},
	} {
		f, c, e := newReceivingConn(t)
		e.Progress, c.why = tt.progress, tt.why
		if tt.isWebSocket {
			c.flags |= isWebSocket
		}
		if !tt.hasAllowance {
			f.g.sockets.limit.Store(8 * maxAbandoned)
		}
		f.sender.Abandon(f.loop, c)
		if e.discardsAfter != tt.discards {
			t.Errorf("%s: the kernel discards the output after %v, want %v", tt.name, e.discardsAfter, tt.discards)
		}
	}
}
