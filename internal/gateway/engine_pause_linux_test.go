package gateway

import (
	"testing"

	"golang.org/x/sys/unix"
)

// Input on a paused connection must not keep the loop awake, and must be reported after the pause.
func TestInputDuringPauseIsReportedOnce(t *testing.T) {
	t.Parallel()
	g, _, _ := newTestGateway(t, EngineEpoll)
	defer g.Run(canceledContext())
	ln, err := g.Listen(t.Context(), Public, "127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pair[1])
	l := g.loops[0]
	g.limiter.Open.Add(1)
	c, e := l.addEpoll(ln, pair[0]), l.poll.(*epoll)
	countReports := func() (n int) {
		for range 3 {
			e.wait(false)
			for _, event := range e.events {
				if uint32(event.Fd) == c.index {
					n++
				}
			}
			l.turn()
		}
		return n
	}

	l.setReading(c, false)
	unix.Write(pair[1], []byte("GE"))
	if n := countReports(); n != 1 || c.unread() != 0 {
		t.Errorf("during the pause: %d events and %d bytes read, want 1 and 0", n, c.unread())
	}
	l.setReading(c, true)
	if n := countReports(); n != 1 || c.unread() != 2 {
		t.Errorf("after the pause: %d events and %d bytes read, want 1 and 2", n, c.unread())
	}
	l.close(c, Shutdown)
}

func TestAcceptingResumesAsSoonAsConnectionsHaveSettled(t *testing.T) {
	t.Parallel()
	g, _, _ := newTestGateway(t, EngineEpoll)
	defer g.Run(canceledContext())
	l := g.loops[0]
	e := l.poll.(*epoll)
	e.paused = true

	g.limiter.Assigning.Add(maxInTransition)
	e.dispatch(l)
	if !e.paused {
		t.Error("the loop accepts although too many connections wait for their loops")
	}
	if l.alarmAt.IsZero() {
		t.Error("no alarm wakes the loop to accept again")
	}
	g.limiter.Assigning.Add(-maxInTransition)
	e.dispatch(l)
	if e.paused {
		t.Error("the loop still does not accept after the connections have reached their loops")
	}
}
