package gateway

import (
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// payload128 is a typical payload: 128 bytes of JSON.
var payload128 = []byte(`{"text":"` + strings.Repeat("x", 117) + `"}`)

// void is a poller without sockets. Its connections accept all output at once and send nothing.
type void struct {
	poller
	bell   chan struct{}
	writes int64          // number of writes so far; owned by the loop
	wanted atomic.Int64   // the number of writes to wait for
	came   chan time.Time // receives the time at which the wanted number of writes was reached
}

func newVoid() *void { return &void{bell: make(chan struct{}, 1), came: make(chan time.Time, 1)} }

// expect returns a channel that receives the time at which n more writes have been done. All writes
// must be announced with expect before they happen, and only one goroutine may call it.
func (v *void) expect(n int) <-chan time.Time {
	v.wanted.Add(int64(n))
	return v.came
}

func (v *void) sendAll(sends []sending) {
	for i := range sends {
		sends[i].Result = int32(len(sends[i].Bytes))
		if v.writes++; v.writes == v.wanted.Load() {
			v.came <- time.Now()
		}
	}
}

func (v *void) wait(block bool) {
	if !block {
		return
	}
	select {
	case <-v.bell:
	case <-time.After(tick):
	}
}

func (v *void) wake() {
	select {
	case v.bell <- struct{}{}:
	default:
	}
}

func (v *void) dispatch(*loop)                {}
func (v *void) end()                          {}
func (v *void) shutdown(*loop, *conn)         {}
func (v *void) close(*loop, *conn)            {}
func (v *void) unacknowledged(*conn) int      { return -1 }
func (v *void) peerAddr(*conn) netip.AddrPort { return netip.MustParseAddrPort("127.0.0.1:5") }

// newVoidGateway returns a gateway with one loop that uses a void poller. It does not start the
// gateway.
func newVoidGateway(tb testing.TB, keys Keys) (*Gateway, *void) {
	tb.Helper()
	g, err := New(Config{Keys: keys, Loops: 1, StoreTimeout: 2 * time.Second, Limits: testLimits()})
	if err != nil {
		tb.Fatal(err)
	}
	v, l := newVoid(), g.loops[0]
	ln := &Listener{g: g, stop: func() {}}
	ln.serveSubscribers()
	g.listeners = []*Listener{ln}
	g.closeLoops()
	l.poll, l.alarm = v, time.AfterFunc(tick, v.wake)
	return g, v
}
