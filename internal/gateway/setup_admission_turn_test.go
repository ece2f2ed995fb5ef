package gateway

import (
	"context"
	"net"
	"net/http"
	"testing"

	"gopush/internal/channel"
	"gopush/internal/store/memory"
)

// When the first requests of many clients arrive at once, each turn admits only a few of them, so
// that the loop keeps serving its other connections. The loop stays busy until all are subscribed.
func TestBurstOfClientsIsAdmittedOverSeveralTurns(t *testing.T) {
	t.Parallel()
	const n = 10 * maxAdmissionsPerTurn
	hub, err := channel.Open(t.Context(), channel.Config{Store: memory.New(memory.Config{}), Node: "n"})
	if err != nil {
		t.Fatal(err)
	}
	g, v := newNullGateway(t, hub)
	l := g.loops[0]
	l.do(func(l *loop) {
		for i := range n {
			c := l.add(g.listeners.all[0], int32(i))
			c.state = expectsFirstBytes
			l.input(c, subCommand("k"))
		}
	})
	for turns, busy := int64(1), true; busy; turns++ {
		busy = l.turn()
		// The first clients were admitted as they arrived.
		if want := (1 + turns) * maxAdmissionsPerTurn; v.writes > want {
			t.Fatalf("%d clients were answered in %d turns, want at most %d", v.writes, turns, want)
		}
	}
	if v.writes != n {
		t.Errorf("%d clients were answered, want %d", v.writes, n)
	}
	if waits := g.Stats.AdmissionWaits.Load(); waits != 0 {
		t.Errorf("%d clients are counted as waiting for max_joining, want none", waits)
	}
}

// The loop itself runs the handler of a page, so a storm of pages must not fill a turn.
func TestBurstOfPagesIsServedOverSeveralTurns(t *testing.T) {
	t.Parallel()
	const n = 10 * maxAdmissionsPerTurn
	hub, err := channel.Open(t.Context(), channel.Config{Store: memory.New(memory.Config{}), Node: "n"})
	if err != nil {
		t.Fatal(err)
	}
	g, _ := newNullGateway(t, hub)
	l, ln := g.loops[0], g.listeners.all[0]
	served := 0
	ln.ServeInPlace(&http.Server{
		Handler:     http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served++ }),
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context { return ctx },
		ConnState:   func(net.Conn, http.ConnState) {},
	}, "GET /v1/sub/")

	l.do(func(l *loop) {
		for i := range n {
			c := l.add(ln, int32(i))
			c.state = expectsFirstBytes
			l.input(c, []byte("GET /v1/sub/k HTTP/1.1\r\nHost: node\r\n\r\n"))
		}
	})
	for turns, busy := 1, true; busy; turns++ {
		if want := turns * maxAdmissionsPerTurn / admissionsPerPage; served > want {
			t.Fatalf("%d pages were served in %d turns, want at most %d", served, turns, want)
		}
		busy = l.turn()
	}
	if served != n {
		t.Errorf("%d pages were served, want %d", served, n)
	}
}
