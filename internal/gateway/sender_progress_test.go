package gateway

import (
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/gateway/poll"
)

// reportingEngine is an engine whose sockets have the progress that the test sets.
type reportingEngine struct {
	*fakeEngine
	poll.Progress
	discardsAfter time.Duration // -1 until discardAfter is called
}

func (e *reportingEngine) progress(*conn) poll.Progress          { return e.Progress }
func (e *reportingEngine) discardAfter(_ *conn, d time.Duration) { e.discardsAfter = d }

// newReceivingConn returns a connection to which 100 kB are on their way.
func newReceivingConn(t *testing.T) (*redisLoop, *conn, *reportingEngine) {
	f := newRedisLoop(t)
	e := &reportingEngine{f.engine, poll.Progress{IsKnown: true, Unacknowledged: 100_000}, -1}
	f.poll = e
	return f, f.dialWith(plainProtocol{}), e
}

func TestLateClientIsExcusedOnlyWhileItAcknowledges(t *testing.T) {
	t.Parallel()
	f, c, e := newReceivingConn(t)
	expect := func(situation string, want bool) {
		t.Helper()
		if got := (Session{f.loop, c}).IsReceiving(); got != want {
			t.Errorf("%s: IsReceiving() = %v, want %v", situation, got, want)
		}
	}
	expect("the kernel holds output", true)
	e.Acknowledged = 100_000
	expect("that output has just arrived", true)
	expect("only later output is left", false)
	c.lastRequest++
	expect("the client has answered, and is late again", true)
	e.Unacknowledged = 0
	c.lastRequest++
	expect("all output has arrived", false)
	f.sender.Send(f.loop, c, []byte("message"), 1)
	c.lastRequest++
	expect("new output has not reached the socket yet", false)
	f.sender.Flush(f.loop)

	e.full[c.fd], e.Unacknowledged, e.Acknowledged = true, 100_000, 300_000
	f.sender.Send(f.loop, c, []byte("message"), 1)
	f.sender.Flush(f.loop)
	expect("the socket is full, and advances", true)
	e.Stalled = maxStall
	expect("the socket is full, and has stalled", false)
	e.Progress = poll.Progress{}
	expect("the socket is full, and reports nothing", true)
	f.start = f.start.Add(-2 * maxTransfer)
	expect("the socket has been full for minutes", false)
	e.makeWritable(f.loop, c)
	expect("the socket has taken everything, and reports nothing", false)

	f.closeNow(c, HeartbeatTimeout)
	if len(f.sender.late) > 0 {
		t.Error("the state of the closed connection is still there")
	}
}

func TestClosingWaitsOnlyForAClientThatReceives(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		why                 Reason
		change              func(*poll.Progress)
		wait, discardsAfter time.Duration
	}{
		"slow":         {Kicked, func(*poll.Progress) {}, maxTransfer, 2 * maxStall},
		"vanished":     {Kicked, func(p *poll.Progress) { p.Stalled = maxStall }, 0, 0},
		"was idle":     {Kicked, func(p *poll.Progress) { p.Stalled, p.Unacknowledged = time.Hour, 20 }, 0, 2 * maxStall},
		"not reading":  {Kicked, func(p *poll.Progress) { p.Stalled, p.IsBlocked = maxStall, true }, 0, -1},
		"has given up": {PeerClosed, func(*poll.Progress) {}, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, c, e := newReceivingConn(t)
			c.flags |= isWebSocket
			tt.change(&e.Progress)
			id, began := c.id, time.Now()
			f.closeGracefully(c, tt.why)
			for f.find(id) != nil && time.Since(began) < time.Hour {
				time.Sleep(tick)
				f.wheel.advance(&f.conns, f.seconds(), turnBudget, f.handleDue)
				f.removeEnded()
			}
			if wait := time.Since(began) - lingerTimeout; wait != tt.wait || e.discardsAfter != tt.discardsAfter {
				t.Errorf("%s: the loop waits %v longer and the kernel %v, want %v and %v", name, wait, e.discardsAfter, tt.wait, tt.discardsAfter)
			}
		})
	}
}
