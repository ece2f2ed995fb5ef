package gateway

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestClientWithoutAProtocolIsDisconnectedWithoutANotice(t *testing.T) {
	t.Parallel()
	for before, endsAtOnce := range map[state]bool{handshaking: true, sniffing: false} {
		f := newRedisLoop(t)
		c := f.dial()
		c.state = before
		f.disconnect(c, Shutdown, 0)
		if c.why != Shutdown || c.hasEnded() != endsAtOnce {
			t.Errorf("state %d: the reason is %q and hasEnded() = %t, want %q and %t", before, c.why, c.hasEnded(), Shutdown, endsAtOnce)
		}
		f.want(c, "")
	}
}

func TestWhichRequestsDelayADisconnect(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		kind               Kind
		why                Reason
		isBackground, want bool
	}{
		{kind: Public, why: Kicked},
		{kind: Public, why: BadCommand, want: true},
		{kind: Admin, why: Kicked, want: true},
		{kind: Public, why: BadCommand, isBackground: true},
		{kind: Public, why: Draining, isBackground: true, want: true},
		{kind: Public, why: Shutdown, isBackground: true, want: true},
	} {
		request, c := &call{isBackground: tt.isBackground}, &conn{flags: flags(tt.kind) << kindShift}
		if got := request.delaysClose(c, tt.why); got != tt.want {
			t.Errorf("%v listener, %v, in the background = %t: delaysClose() = %t", tt.kind, tt.why, tt.isBackground, got)
		}
	}
}

// namingReason is a protocol whose disconnect notice is the name of the reason.
type namingReason struct{ plainProtocol }

func (namingReason) Bye(_ Session, dst []byte, why Reason, _ time.Duration) []byte {
	return append(dst, why.String()...)
}

func TestClientGetsOnlyOneDisconnectNotice(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialWith(namingReason{})
	f.sendDisconnectNotice(c, Draining, 0, "")
	f.disconnect(c, Shutdown, 0)
	f.want(c, "draining")
}

func TestSocketIsShutDownOnlyAfterItsQueuedOutput(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialWith(plainProtocol{})
	f.engine.full[c.fd] = true
	f.sender.Send(f.loop, c, []byte("alert"), 1)
	f.sender.Flush(f.loop)

	if f.shutDown(c); c.state != flushing {
		t.Errorf("with queued output, the state is %d, want %d", c.state, flushing)
	}
	if f.engine.makeWritable(f.loop, c); c.state != lingering {
		t.Errorf("after the output, the state is %d, want %d", c.state, lingering)
	}
}

func TestDisconnectedClientIsReadOnlyToSeeItsEnd(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ hasInputEnded, awaitsAnswer, isRead bool }{{isRead: true}, {hasInputEnded: true}, {awaitsAnswer: true}} {
		f := newRedisLoop(t)
		c := f.dialWith(plainProtocol{})
		p := c.ensureRequestState()
		p.inputEnded = tt.hasInputEnded
		if tt.awaitsAnswer {
			p.calls = append(p.calls, new(call))
		}
		f.disconnect(c, Shutdown, 0)
		if got := c.flags&paused == 0; got != tt.isRead {
			t.Errorf("%+v: the connection is read: %t", tt, got)
		}
	}
}

func TestFailedLastWriteIsTheReasonForTheClose(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialWith(namingReason{})
	f.engine.fails[c.fd] = true
	f.disconnect(c, Kicked, 0)
	if c.why != Failed {
		t.Errorf("the reason is %q, want %q", c.why, Failed)
	}
}

func TestKickCountsNeitherEndedNorLaterSubscribers(t *testing.T) {
	t.Parallel()
	const subscribers = publisherWrites + 1 // The kick needs two steps.
	f, closed := newFakeLoop(t.Fatalf, "a"), make(chan int, 1)
	for range subscribers {
		f.join("a", -1)
	}
	f.loop.close(f.openConns()[0], PeerClosed)

	k := f.keys.keys["a"]
	f.loop.kick(k.channel, k.ref, nil, closed)
	f.join("a", -1)
	f.loop.runTasks(turnBudget)
	if n := <-closed; n != subscribers-1 {
		t.Errorf("the kick has closed %d connections, want %d", n, subscribers-1)
	}
}

func TestConnectionThatEndsTwiceIsRemovedOnce(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dial()
	f.close(c, PeerClosed)
	f.markEnded(c)
	f.removeEnded()
	if n := f.load.Load(); n != 0 {
		t.Errorf("the loop counts %d connections, want 0", n)
	}
}

func TestCloseWithQueuedOutputIsLoggedOnce(t *testing.T) {
	t.Parallel()
	f, log := newRedisLoop(t), new(strings.Builder)
	f.g.cfg.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	c := f.dialWith(namingReason{})
	f.engine.full[c.fd] = true
	f.disconnect(c, Kicked, 0)
	f.closeNow(c, Lingered)
	if strings.Count(log.String(), "connection closed") != 1 {
		t.Errorf("the log is %q, want one line about the close", log)
	}
}

func TestClosingClientGetsMoreTimeWheneverItReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newRedisLoop(t)
		c := f.dialWith(namingReason{})
		f.engine.full[c.fd] = true
		f.disconnect(c, Kicked, 0)
		for range 3 {
			time.Sleep(flushTimeout - tick)
			f.wheel.advance(&f.conns, f.seconds(), turnBudget, f.handleDue)
			f.sender.HandleWritten(f.loop, c, 1, nil)
		}
		if c.hasEnded() {
			t.Error("the connection has ended while its client was reading the notice")
		}
	})
}
