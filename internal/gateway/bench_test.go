package gateway

import (
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/gateway/poll"
)

// payload128 is a typical payload: 128 bytes of JSON.
var payload128 = []byte(`{"text":"` + strings.Repeat("x", 117) + `"}`)

// nullPoller is a poller without sockets. Its connections accept all output at once and send
// nothing.
type nullPoller struct {
	poller
	wakeups chan struct{}
	writes  int64          // number of writes so far; owned by the loop
	wanted  atomic.Int64   // the number of writes to wait for
	reached chan time.Time // receives the time at which the wanted number of writes was reached
}

func newNullPoller() *nullPoller {
	return &nullPoller{wakeups: make(chan struct{}, 1), reached: make(chan time.Time, 1)}
}

// expect returns a channel that receives the time at which n more writes have been done. Every
// write must be announced by a call of expect before it happens. Only one goroutine may call
// expect.
func (v *nullPoller) expect(n int) <-chan time.Time {
	v.wanted.Add(int64(n))
	return v.reached
}

func (v *nullPoller) sendAll(sends []batchEntry) {
	for i := range sends {
		sends[i].Result = int32(len(sends[i].Bytes))
		v.writes++
		if v.writes == v.wanted.Load() {
			v.reached <- time.Now()
		}
	}
}

func (v *nullPoller) wait(block bool) {
	if !block {
		return
	}
	select {
	case <-v.wakeups:
	case <-time.After(tick):
	}
}

func (v *nullPoller) wake() {
	select {
	case v.wakeups <- struct{}{}:
	default:
	}
}

func (v *nullPoller) dispatch(*loop)                {}
func (v *nullPoller) end()                          {}
func (v *nullPoller) updateReading(*conn)           {}
func (v *nullPoller) shutdown(*loop, *conn)         {}
func (v *nullPoller) close(*loop, *conn)            {}
func (v *nullPoller) progress(*conn) poll.Progress  { return poll.Progress{} }
func (v *nullPoller) unacknowledged(*conn) int      { return -1 }
func (v *nullPoller) peerAddr(*conn) netip.AddrPort { return netip.MustParseAddrPort("127.0.0.1:5") }

// newNullGateway returns a gateway with one loop that uses a nullPoller. It does not start the
// gateway.
func newNullGateway(tb testing.TB, keys Keys) (*Gateway, *nullPoller) {
	tb.Helper()
	g, err := New(Config{Keys: keys, Access: NewAccess(nil), Loops: 1, StoreTimeout: 2 * time.Second, Limits: testLimits()})
	if err != nil {
		tb.Fatal(err)
	}
	v, l := newNullPoller(), g.loops[0]
	ln := &Listener{g: g, stop: func() {}}
	ln.serveSubscribers()
	g.listeners.all = []*Listener{ln}
	g.closeLoops()
	l.poll, l.alarm = v, time.AfterFunc(tick, v.wake)
	return g, v
}
