package gateway

import (
	"strings"
	"testing"
)

func TestLongInputIsExaminedWhenItsFirstLineEnds(t *testing.T) {
	t.Parallel()
	l, long := newFakeLoop(t.Fatalf).loop, strings.Repeat("x", shortHeaders+1)
	for known, want := range map[string]bool{"SET k " + long: false, "GET / HTTP/1.1\r\nCookie: " + long: true} {
		if got := l.awaitsEndOfHeaders(&conn{state: inHeaders}, []byte(known+"\r\n"), len(known)); got != want {
			t.Errorf("after %.30q and the end of a line, the loop awaits more headers: %t, want %t", known, got, want)
		}
	}
}

func TestNodeThatMayNotServeReadsNoRequestOfANewClient(t *testing.T) {
	t.Parallel()
	f := newFakeLoop(t.Fatalf, "o")
	f.loop.g.cfg.MayServe = func() bool { return false }
	f.loop.fence.Check(f.loop)
	f.join("o", -1)
	if c := f.openConns()[0]; c.why != Draining || c.hasSubscriptions() {
		t.Errorf("the client has %d subscriptions and the reason %q, want none and %q", c.numSubscriptions(), c.why, Draining)
	}
}

func TestLongFirstLineIsNotExaminedBeforeItEnds(t *testing.T) {
	t.Parallel()
	l, line := newFakeLoop(t.Fatalf).loop, "GET /"+strings.Repeat("x", shortHeaders)
	if !l.awaitsEndOfHeaders(&conn{state: inHeaders}, []byte(line), len(line)-1) {
		t.Error("the input is examined again after a further byte of its first line")
	}
}
