package gateway

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
)

func TestLoopCount(t *testing.T) {
	t.Parallel()
	for n, want := range map[int]int{1: 1, 3: 3, 1000: channel.MaxSinks - 1} {
		if got := LoopCount(n); got != want {
			t.Errorf("LoopCount(%d) = %d, want %d", n, got, want)
		}
	}
	if got := LoopCount(0); got < 1 || got > channel.MaxSinks {
		t.Errorf("LoopCount(0) = %d, want 1 to %d", got, channel.MaxSinks)
	}
}

// stallingPoller is a poller that adds a connection in the first turn and makes that turn appear to
// take an hour.
type stallingPoller struct {
	poller
	made *conn
}

func (s *stallingPoller) dispatch(l *loop) {
	if s.made == nil {
		s.made = l.add(&Listener{}, 1)
		l.start = l.start.Add(-time.Hour)
	}
}

// However long a turn takes, no connection times out before its socket has been polled.
func TestLongTurnCausesNoTimeout(t *testing.T) {
	t.Parallel()
	f := newFakeLoop(t.Fatalf)
	s := &stallingPoller{poller: f.engine}
	f.loop.poll = s
	f.loop.turn()
	if s.made.state != sniffing {
		t.Error("a connection is closed at the end of the turn in which it was added")
	}
	for f.loop.turn() {
		continue
	}
	if s.made.state != free {
		t.Error("a connection that stays silent is not closed")
	}
}

// A goroutine that finds the loop locked leaves its work in the input queue. That work must be done
// even if the loop is about to end.
func TestLoopEmptiesInputQueueBeforeEnding(t *testing.T) {
	t.Parallel()
	g, _, _ := newTestGateway(t, EngineAuto)
	defer g.Run(canceledContext())
	l, done := g.loops[0], false
	l.queue.put(queueItem{do: func(*loop) { done = true }})
	l.run(canceledContext())
	if !done {
		t.Error("the loop ended before it had emptied its input queue")
	}
}

// A panic while a publisher does the loop's work ends the process. If net/http recovered from the
// panic, the loop would stay locked forever.
func TestPanicInLoopEndsProcess(t *testing.T) {
	const child = "GOPUSH_TEST_PANIC"
	if os.Getenv(child) != "" {
		g, _, _ := newTestGateway(t, EngineAuto)
		server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			g.loops[0].do(func(*loop) { panic("a bug") })
		}))
		http.Get(server.URL)
		return
	}
	t.Parallel()
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), child+"=1")
	out, err := cmd.CombinedOutput()
	if err == nil || !bytes.Contains(out, []byte("panic: a bug in an event loop")) {
		t.Errorf("the process ended with %v and printed:\n%s\nwant it to end with a panic", err, out)
	}
}

// eventlessPoller is a poller whose sockets never have events.
type eventlessPoller struct{ poller }

func (eventlessPoller) dispatch(*loop) {}

func TestLoopStaysBusyUntilAllReadsHaveTimedOut(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.poll = eventlessPoller{f.engine}
	for range turnBudget + 1 {
		f.send(f.dial(), "XREAD BLOCK 3600000 STREAMS k $")
	}
	for _, read := range f.blockedReads.deadlines {
		read.deadline = time.Time{}
	}

	for f.loop.turn() {
		continue
	}
	if n := len(f.blockedReads.deadlines); n > 0 {
		t.Errorf("the loop is idle, although %d reads are overdue", n)
	}
}

func TestLoopStaysBusyUntilItIsWithinTheMemoryLimit(t *testing.T) {
	t.Parallel()
	l := newOverfullLoop(t, turnBudget+1)
	l.poll = eventlessPoller{l.poll}
	for l.turn() {
		continue
	}
	if used := l.g.memory.Used(); used > l.g.memory.Limit() {
		t.Errorf("the loop is idle, although %d bytes are used", used)
	}
}

func TestLoopWithoutConnectionsFindsNone(t *testing.T) {
	t.Parallel()
	l, unknown := newFakeLoop(t.Fatalf).loop, id{index: 1 << 20, gen: 1}
	if c := l.find(unknown); c != nil {
		t.Errorf("find() = %+v, want nil", c)
	}
	if c := l.findOrEnded(unknown); c != nil {
		t.Errorf("findOrEnded() = %+v, want nil", c)
	}
}

func TestLoopStaysBusyUntilAllSilentConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	l, ln := newFakeLoop(t.Fatalf).loop, new(Listener)
	l.poll = eventlessPoller{l.poll}
	for fd := range int32(turnBudget + 1) {
		l.add(ln, fd)
	}
	l.start = l.start.Add(-2 * testLimits().FirstPacketTimeout)

	for l.turn() {
		continue
	}
	if n := l.load.Load(); n > 0 {
		t.Errorf("the loop is idle, although %d connections are overdue", n)
	}
}

func TestLoopStaysBusyUntilAllSubscribersHaveAMessage(t *testing.T) {
	t.Parallel()
	const subscribers = turnBudget + 1
	f := newFakeLoop(t.Fatalf, "a")
	f.loop.poll = eventlessPoller{f.engine}
	for range subscribers {
		f.join("a", -1)
	}
	f.keys.post("a", false)

	for f.loop.turn() {
		continue
	}
	if n := f.loop.g.Stats.Delivered.Load(); n != subscribers {
		t.Errorf("the loop is idle after %d deliveries, want %d", n, subscribers)
	}
}

// The socket has no event for input that TLS has already buffered.
func TestLoopStaysBusyWhileInputAwaitsDecryption(t *testing.T) {
	t.Parallel()
	l := newFakeLoop(t.Fatalf).loop
	l.poll = eventlessPoller{l.poll}
	l.post(func(l *loop) { l.tls.pending = append(l.tls.pending, id{index: 1, gen: 1}) })
	if !l.turn() {
		t.Error("the loop is idle, although a connection has input to decrypt")
	}
}

func TestLoopWakesAtTheEarliestRequestedTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, start := &loop{alarm: time.NewTimer(time.Hour)}, time.Now()
		for _, d := range []time.Duration{time.Minute, time.Second, time.Hour} {
			l.wakeAt(start.Add(d))
		}
		<-l.alarm.C
		if got := time.Since(start); got != time.Second {
			t.Errorf("the loop wakes after %v, want 1s", got)
		}
	})
}
