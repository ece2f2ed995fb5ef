package gateway

import (
	"fmt"
	"strings"
	"testing"
)

// After a restart, the first push to a key wakes its blocking reads. As for any other message, the
// consumers of a group must query the store in turn, and not all at once.
func TestWokenConsumersQueryInTurn(t *testing.T) {
	t.Parallel()
	m := newPushRace(t, 1, 1)
	m.putUnseen("s0", 4)
	first := m.dial()
	m.send(first, "XGROUP CREATE s0 g $")
	m.runJobs()
	m.want(first, "+OK\r\n")
	for i, c := 0, first; i < 20; i, c = i+1, m.dial() {
		m.send(c, fmt.Sprintf("XREADGROUP GROUP g c%d BLOCK 0 STREAMS s0 >", i))
		m.runJobs()
	}

	m.push("s0", "new")
	m.turn()
	queries := 0
	for p := m.g.pool; len(p.jobs) > 0; queries++ {
		job := p.jobs[0]
		p.jobs = p.jobs[1:]
		job()
		m.turn()
	}
	if queries != 2 {
		t.Errorf("the consumers made %d queries, want one that finds the message and one that does not", queries)
	}
	if got := m.got[first.fd].String(); !strings.Contains(got, "new") {
		t.Errorf("the first consumer got %q, want the message", got)
	}
}
