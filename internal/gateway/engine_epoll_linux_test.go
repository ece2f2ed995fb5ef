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
