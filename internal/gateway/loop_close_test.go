package gateway

import (
	"testing"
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
