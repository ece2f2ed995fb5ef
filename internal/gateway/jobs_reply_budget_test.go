package gateway

import (
	"strings"
	"testing"

	"gopush/internal/fair"
)

// A message that is assigned to one consumer of a group is not available to the others. So no read
// may run for a consumer that has disconnected.
func TestNothingIsReadForWhoHasGone(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	first, second := f.dial(), f.dial()
	f.say(first, "XGROUP CREATE k g 0 MKSTREAM")
	f.blocking()
	f.want(first, "+OK\r\n")
	id := f.push("k", "x")
	f.say(first, "XREADGROUP GROUP g one NOACK STREAMS k >")
	f.mu.Lock()
	f.hangUp(first, PeerClosed)
	f.mu.Unlock()
	f.blocking()
	f.say(second, "XREADGROUP GROUP g two NOACK STREAMS k >")
	f.blocking()
	if got := f.got[second.fd].String(); !strings.Contains(got, id) {
		t.Errorf("the next consumer got %q, want message %s", got, id)
	}
	if f.g.replies.taken != 0 {
		t.Errorf("%d bytes are taken for replies when all are answered", f.g.replies.taken)
	}
}

// Replies start in order while the memory budget allows it. If no memory is reserved, a reply of
// any size may start.
func TestRoomForReplies(t *testing.T) {
	t.Parallel()
	const most = 10
	var r replies
	begun := ""
	begin := func(name string, size int64) { r.begin(fair.Address{}, size, most, func() { begun += name }) }
	want := func(now string) {
		t.Helper()
		if begun != now {
			t.Errorf("%q have begun, want %q", begun, now)
		}
	}
	begin("a", 4)
	begin("b", 6)
	begin("c", 100)
	begin("d", 1)
	want("ab")
	r.end(4, most)
	want("ab")
	r.end(6, most)
	want("abc")
	r.end(100, most)
	want("abcd")
	if r.end(1, most); r.taken != 0 || r.line.Len() != 0 {
		t.Errorf("%d bytes are taken, and %d wait", r.taken, r.line.Len())
	}
}

// One address has many replies queued. A reply for a second address waits for only one of them.
func TestRepliesTakeTurns(t *testing.T) {
	t.Parallel()
	var r replies
	begun := ""
	begin := func(from byte, name string) {
		r.begin(fair.Address{from}, 1, 1, func() { begun += name })
	}
	for range 5 {
		begin(1, "a")
	}
	begin(2, "b")
	for range 3 {
		r.end(1, 1)
	}
	if begun != "aaba" {
		t.Errorf("%q have begun, want aaba", begun)
	}
}

// A long reply and the short replies around it are sent in the order of their requests.
func TestALongReplyStaysInOrder(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dial()
	long := strings.Repeat("x", 2*maxSpareAnswers)
	id := f.push("k", long)
	f.say(c, "PING", "XRANGE k - +", "PING", "XREAD BLOCK 0 STREAMS k 0", "PING")
	for range 4 {
		f.blocking()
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
