package link_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster/link"
	"gopush/internal/message"
	"gopush/internal/testkit/testenv"
)

// proxy forwards the bytes of a link, and can stall or cut it.
type proxy struct {
	addr       string
	discarding atomic.Bool // if true, all data is discarded, but the connections stay open
	// bytesUntilCut is how many more bytes the dialling end may send before the proxy cuts the
	// connection. A negative value means no limit.
	bytesUntilCut atomic.Int64
	copying       sync.WaitGroup

	mu    sync.Mutex
	conns []net.Conn
}

// newProxy returns a proxy without a listener. Its connections are closed when the test ends.
func newProxy(t testing.TB) *proxy {
	p := new(proxy)
	p.bytesUntilCut.Store(-1)
	t.Cleanup(func() {
		p.cut()
		p.copying.Wait()
	})
	return p
}

// connect starts to forward bytes between the dialling end and the accepting end of a link.
func (p *proxy) connect(dialling, accepting net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns = append(p.conns, dialling, accepting)
	p.copying.Go(func() { p.forward(accepting, dialling, true) })
	p.copying.Go(func() { p.forward(dialling, accepting, false) })
}

// startProxy starts a proxy to addr.
func startProxy(t testing.TB, addr string) *proxy {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := newProxy(t)
	p.addr = listener.Addr().String()
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", addr)
			if err != nil {
				from.Close()
				return
			}
			p.connect(from, to)
		}
	})
	t.Cleanup(func() {
		listener.Close()
		wg.Wait()
	})
	return p
}

// forward copies from one connection to another.
func (p *proxy) forward(to, from net.Conn, counted bool) {
	b := make([]byte, 4096)
	for {
		n, err := from.Read(b)
		if err != nil {
			if !p.discarding.Load() {
				to.Close()
			}
			return
		}
		if p.discarding.Load() {
			continue
		}
		if counted && p.bytesUntilCut.Load() >= 0 && p.bytesUntilCut.Add(-int64(n)) < 0 {
			to.Write(b[:rand.N(n)])
			p.bytesUntilCut.Store(-1)
			p.cut()
			return
		}
		to.Write(b[:n])
	}
}

// cut closes all connections.
func (p *proxy) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.conns {
		c.Close()
	}
	p.conns = nil
}

// No matter when the link is cut, each call is answered exactly once, with either its result or a
// link error.
func TestCutAtAnyInstantAnswersEachCallOnce(t *testing.T) {
	t.Parallel()
	one, two := start(t, "n1", nil), start(t, "n2", nil)
	p := startProxy(t, two.addr)
	one.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{p.addr}}})
	to := one.links.To("n2")
	const rounds, calls = 30, 400
	var failed [2]int
	for range rounds {
		one.handler.waitEvent(t, "up n2 n2")
		p.bytesUntilCut.Store(int64(rand.N(30000)))
		var wg sync.WaitGroup
		var answered [calls]atomic.Int32
		var answers [calls]message.Result
		for i := range calls {
			wg.Add(1)
			to.Publish([]message.Push{{Key: "k", Payload: []byte("p"), Expire: time.Hour}}, func(r []message.Result) {
				answers[i] = r[0]
				if answered[i].Add(1) == 1 {
					wg.Done()
				} else {
					t.Errorf("call %d was answered again", i)
				}
			})
			if i%50 == 0 {
				time.Sleep(time.Millisecond)
			}
		}
		wg.Wait()
		for i, r := range answers {
			switch {
			case errors.Is(r.Err, message.ErrUnavailable):
				failed[0]++
			case errors.Is(r.Err, message.ErrUnknown):
				failed[1]++
			case r.Err != nil:
				t.Errorf("call %d: %v", i, r.Err)
			}
		}
		p.cut()
		one.handler.waitEvent(t, "down n2")
	}
	if failed[0] == 0 || failed[1] == 0 {
		t.Errorf("%d calls were not written and %d not answered: no cut was among calls", failed[0], failed[1])
	}
	// Pushes that failed as unavailable must not have been applied.
	one.handler.waitEvent(t, "up n2 n2")
	publish(t, to, message.Push{Key: "k"})
	if stored, limit := two.keys.Hub.Stats.Stored.Load(), int64(rounds*calls-failed[0]); stored > limit {
		t.Errorf("%d pushes were applied, %d were sent", stored, limit)
	}
}

func TestBothEndsDetectSilentPeer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		quick := func(cfg *link.Config) { cfg.Beat = 100 * time.Millisecond }
		p, two := newProxy(t), startWithoutListener(t, "n2", quick)
		one := startWithoutListener(t, "n1", func(cfg *link.Config) {
			quick(cfg)
			cfg.Dial = func(context.Context, string) (net.Conn, error) {
				client, server := net.Pipe()
				p.connect(server, two.pipe())
				return client, nil
			}
		})
		one.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{"proxy:1"}}})
		one.handler.waitEvent(t, "up n2 n2")
		one.links.To("n2").Follow("k", 0)
		one.handler.waitEvent(t, "followed k")
		time.Sleep(500 * time.Millisecond) // heartbeats keep the idle link alive
		if !one.links.To("n2").Up() || two.keys.Subscribers("k") != 1 {
			t.Fatal("an idle link broke")
		}
		p.discarding.Store(true)
		started := time.Now()
		for _, event := range []string{"missed n2 1", "missed n2 2", "missed n2 3", "down n2"} {
			one.handler.waitEvent(t, event)
		}
		if d := time.Since(started); d > 2*time.Second {
			t.Errorf("found after %v, want 300 ms", d)
		}
		waitFor(t, "the follow was removed", func() bool { return two.keys.Subscribers("k") == 0 })
		if d := time.Since(started); d > 2*time.Second {
			t.Errorf("found at the other end after %v, want 300 ms", d)
		}
		// missed heartbeats are still counted while the link is down
		one.handler.waitEvent(t, "missed n2 4")
		p.discarding.Store(false)
		p.cut()
		one.handler.waitEvent(t, "up n2 n2")
		for _, n := range []*node{one, two} {
			if n.links.Stats.Broken[link.Silent].Load() == 0 {
				t.Error("a silent link was not counted")
			}
		}
	})
}

func TestTimedOutPushHasUnknownOutcome(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, two, to := startMemoryPair(t, func(cfg *link.Config) { cfg.StoreTimeout = 100 * time.Millisecond })
		two.keys.setMute(true)
		started := time.Now()
		r := publish(t, to, message.Push{Key: "k"}, message.Push{Key: "l"})
		if d := time.Since(started); len(r) != 2 || !errors.Is(r[1].Err, message.ErrUnknown) || d < 200*time.Millisecond || d > 2*time.Second {
			t.Errorf("after %v: %+v", d, r)
		}
		two.keys.setMute(false)
		if r := publish(t, to, message.Push{Key: "k"}); r[0].Err != nil || !to.Up() {
			t.Errorf("the next: %+v", r)
		}
	})
}

func TestPushesBeyondQueueLimitFailImmediately(t *testing.T) {
	t.Parallel()
	_, two, to := startPair(t, func(cfg *link.Config) { cfg.MaxQueueBytes = 1 << 20 })
	two.keys.setMute(true)
	answers := make(chan error, 100)
	for range 20 {
		to.Publish([]message.Push{{Key: "k", Payload: make([]byte, 100<<10)}}, func(r []message.Result) { answers <- r[0].Err })
	}
	for range 10 {
		if err := <-answers; !errors.Is(err, message.ErrUnavailable) {
			t.Errorf("past the bound: %v", err)
		}
	}
}

// No matter how a link ends, both ends release its resources.
func TestAddingAndRemovingPeers(t *testing.T) {
	t.Parallel()
	one, two, to := startPair(t, nil)
	to.Follow("k", 0)
	one.handler.waitEvent(t, "followed k")
	one.links.SetPeers(nil)
	one.handler.waitEvent(t, "down n2")
	if one.links.To("n2") != nil || to.Up() {
		t.Error("a former peer is still linked")
	}
	waitFor(t, "the follow was removed", func() bool { return two.keys.Subscribers("k") == 0 })
	for range 20 {
		one.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{two.addr}}})
		one.links.SetPeers(nil)
	}
	one.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{testenv.FreeAddress(t), two.addr}}})
	waitFor(t, "up again", one.links.To("n2").Up)
	p := startProxy(t, two.addr)
	// The peer has a new address.
	one.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{p.addr}}})
	waitFor(t, "linked at the other address", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return len(p.conns) > 0 && one.links.To("n2").Up()
	})
	if len(one.links.All()) != 1 || one.links.All()[0] != one.links.To("n2") {
		t.Error("All is not To of all")
	}
}

func TestStoppingClosesLinks(t *testing.T) {
	t.Parallel()
	one := start(t, "n1", nil)
	t.Run("n2", func(t *testing.T) {
		two := start(t, "n2", nil)
		one.links.SetPeers([]link.Peer{{Name: "n2", Addrs: []string{two.addr}}})
		one.handler.waitEvent(t, "up n2 n2")
		// The link can be up on n1 before n2 has recorded it, because n2 sends its last handshake
		// frame first. Leave notifies only recorded links, so wait for n2.
		waitFor(t, "n2 has registered the link", func() bool { return two.links.HasLinkFrom("n1") })
		two.links.Leave()
	})
	one.handler.waitEvent(t, "left n2")
	one.handler.waitEvent(t, "down n2")
	a, b := net.Pipe()
	defer b.Close()
	one.links.Accept(a, []byte("*4\r\n"))
	io.WriteString(b, "x")
}
