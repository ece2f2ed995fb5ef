package gateway

import (
	"strings"
	"testing"

	"gopush/internal/base/fair"
)

// A message that is assigned to one consumer of a group is not available to the others. So no read
// may run for a consumer that has disconnected.
func TestNoGroupReadForClosedConnection(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	first, second := f.dial(), f.dial()
	f.send(first, "XGROUP CREATE k g 0 MKSTREAM")
	f.runJobs()
	f.want(first, "+OK\r\n")
	id := f.push("k", "x")
	f.send(first, "XREADGROUP GROUP g one NOACK STREAMS k >")
	f.mu.Lock()
	f.closeNow(first, PeerClosed)
	f.mu.Unlock()
	f.runJobs()
	f.send(second, "XREADGROUP GROUP g two NOACK STREAMS k >")
	f.runJobs()
	if got := f.got[second.fd].String(); !strings.Contains(got, id) {
		t.Errorf("the next consumer got %q, want message %s", got, id)
	}
	if f.g.replies.reserved != 0 {
		t.Errorf("%d bytes are taken for replies when all are answered", f.g.replies.reserved)
	}
}

// Replies start in order while the memory budget allows it. If no memory is reserved, a reply of
// any size may start.
func TestReplyBudgetStartsRepliesInOrder(t *testing.T) {
	t.Parallel()
	const limit = 10
	r := replyBudget{limit: func() int64 { return limit }}
	started := ""
	begin := func(name string, size int64) { r.Reserve(fair.Address{}, size, func() { started += name }) }
	want := func(now string) {
		t.Helper()
		if started != now {
			t.Errorf("%q have begun, want %q", started, now)
		}
	}
	begin("a", 4)
	begin("b", 6)
	begin("c", 100)
	begin("d", 1)
	want("ab")
	r.Finish(4)
	want("ab")
	r.Finish(6)
	want("abc")
	r.Finish(100)
	want("abcd")
	r.Finish(1)
	if r.reserved != 0 || r.waiting.Len() != 0 {
		t.Errorf("%d bytes are taken, and %d wait", r.reserved, r.waiting.Len())
	}
}

// One address has many replies queued. A reply for a second address waits for only one of them.
func TestRepliesTakeTurns(t *testing.T) {
	t.Parallel()
	r := replyBudget{limit: func() int64 { return 1 }}
	started := ""
	begin := func(from byte, name string) {
		r.Reserve(fair.Address{from}, 1, func() { started += name })
	}
	for range 5 {
		begin(1, "a")
	}
	begin(2, "b")
	for range 3 {
		r.Finish(1)
	}
	if started != "aaba" {
		t.Errorf("%q have begun, want aaba", started)
	}
}

// A long reply and the short replies around it are sent in the order of their requests.
func TestLongReplyStaysInOrder(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dial()
	long := strings.Repeat("x", 2*maxSpareAnswers)
	id := f.push("k", long)
	f.send(c, "PING", "XRANGE k - +", "PING", "XREAD BLOCK 0 STREAMS k 0", "PING")
	for range 4 {
		f.runJobs()
		f.turn()
	}
	got := f.got[c.fd].String()
	for _, want := range []string{"+PONG\r\n", id, long, "+PONG\r\n", id, long, "+PONG\r\n"} {
		at := strings.Index(got, want)
		if at < 0 {
			t.Fatalf("%.20q does not follow", want)
		}
		got = got[at+len(want):]
	}
	if got != "" {
		t.Errorf("%.100q is too much", got)
	}
}
