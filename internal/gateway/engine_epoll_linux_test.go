package gateway

import (
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"gopush/internal/base/trust"
	"gopush/internal/message"
	"gopush/internal/wire/http1"
)

// However calls of epoll.wake and epoll.clearWakeup interleave, a later call of epoll.wake still
// wakes the loop.
func TestWakeupIsNeverLost(t *testing.T) {
	t.Parallel()
	p, err := newPoller(new(Config), new(atomic.Int64))
	if err != nil {
		t.Fatal(err)
	}
	defer p.end()
	e := p.(*epoll)
	for round := range 200 {
		var wakers sync.WaitGroup
		for range 2 {
			wakers.Go(func() {
				for range 50 {
					e.wake()
				}
			})
		}
		for range 50 {
			e.clearWakeup()
		}
		wakers.Wait()
		e.wake()
		if len(e.waiter.Wait(false)) == 0 {
			t.Fatalf("round %d: the loop was not woken, and never will be", round)
		}
	}
}

// A large burst of pushes from one connection is spread over several turns of the loop, so that
// other connections are served in between.
func TestTurnLimitsInputOfPublisher(t *testing.T) {
	t.Parallel()
	g, _, _ := newTestGateway(t, EngineEpoll)
	defer g.Run(canceledContext())
	ln, err := g.ListenAll(t.Context(), Admin, "127.0.0.1:0", nil)
	if err != nil {
		t.Fatal(err)
	}
	pusher := func(*http1.Request) ([]message.Push, func([]byte, []message.Result, bool) []byte) {
		return []message.Push{{Key: "k"}}, func(dst []byte, _ []message.Result, _ bool) []byte { return dst }
	}
	ln.ServePushes(func(trust.Caller, string) Pusher { return pusher })
	c, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const push = "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n"
	l, requests := g.loops[0], &g.Stats.PushRequests
	isBusy := false
	turn := func() {
		l.poll.wait(!isBusy)
		isBusy = l.turn()
	}
	for fmt.Fprint(c, push); requests.Load() == 0; {
		turn()
	}
	for fmt.Fprint(c, strings.Repeat(push, 1000)); requests.Load() <= 1000; {
		before := requests.Load()
		turn()
		if requests.Load()-before > maxEffortPerTurn/effortPerPush {
			t.Fatalf("one turn started %d requests of %d bytes", requests.Load()-before, len(push))
		}
	}
}

// A loop must not have to wait in accept while Linux grows the table of descriptors.
func TestListenerPreparesDescriptorTable(t *testing.T) {
	t.Parallel()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	limits := testLimits()
	limits.MaxConnections = 100_000
	g, err := New(Config{Keys: new(fakeKeys), Loops: 1, Limits: limits})
	if err != nil {
		t.Fatal(err)
	}
	runUntilCleanup(t, g)
	if _, err := g.ListenAll(t.Context(), Public, "127.0.0.1:0", nil); err != nil {
		t.Fatal(err)
	}
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), "FDSize:")
	var size uint64
	fmt.Sscan(rest, &size)
	if want := min(limit.Cur, uint64(limits.MaxConnections)); size < want {
		t.Errorf("the table has room for %d descriptors, want at least %d", size, want)
	}
}

// addUnixSocket adds one end of a new pair of Unix sockets to a loop, and returns the other end.
func addUnixSocket(t *testing.T) (l *loop, c *conn, peer int) {
	t.Helper()
	g, _, ln := newTestGateway(t, EngineEpoll)
	t.Cleanup(func() { g.Run(canceledContext()) })
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Close(pair[1]) })
	g.limiter.Open.Add(1)
	return g.loops[0], g.loops[0].addEpoll(ln, pair[0]), pair[1]
}

// The queue has more chunks than one system call accepts.
func TestOutputSurvivesEventsOfASocketThatIsNotReady(t *testing.T) {
	t.Parallel()
	l, c, peer := addUnixSocket(t)
	report := func() {
		t.Helper()
		l.handleSocketEvents(c, l.poll.(*epoll), unix.EPOLLIN|unix.EPOLLOUT)
		if c.hasEnded() {
			t.Fatalf("the connection is closed for %q", c.why)
		}
	}
	report()

	const chunks, size = 16 << 10, 32
	for range chunks {
		l.sender.Send(l, c, make([]byte, size), 0)
	}
	l.sender.Flush(l)
	report()

	buffer := make([]byte, chunks*size)
	for left := len(buffer); left > 0; report() {
		n, err := unix.Read(peer, buffer)
		if err != nil {
			t.Fatalf("%d bytes have not arrived: %v", left, err)
		}
		left -= n
	}
}

func TestUnixSocketCanBeHandedOver(t *testing.T) {
	t.Parallel()
	l, c, _ := addUnixSocket(t)
	nc, _, _ := l.setup.detach(l, c)
	if nc == nil {
		t.Fatal("the socket was closed")
	}
	nc.Close()
}

func TestHandoverLeavesKeepAliveOff(t *testing.T) {
	t.Parallel()
	g, _, ln := newTestGateway(t, EngineEpoll)
	defer g.Run(canceledContext())
	ln.keepAlive = KeepAliveOff
	ours, peer := socketPair(t)
	defer peer.Close()
	fd, err := g.takeDescriptor(ours)
	if err != nil {
		t.Fatal(err)
	}

	l := g.loops[0]
	nc, _, _ := l.setup.detach(l, l.addEpoll(ln, fd))
	defer nc.Close()
	isOn := -1
	withDescriptor(nc, func(fd int32) { isOn, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE) })
	if isOn != 0 || err != nil {
		t.Errorf("SO_KEEPALIVE = %d, %v, want 0", isOn, err)
	}
}

func TestConnectionWithoutTCPSocketStaysOutOfEpoll(t *testing.T) {
	t.Parallel()
	pipe, _ := net.Pipe()
	if fd, err := newIdleGateway(Config{Engine: EngineEpoll}).takeDescriptor(pipe); fd != -1 || err != nil {
		t.Errorf("takeDescriptor = %d, %v, want -1, nil", fd, err)
	}
}
