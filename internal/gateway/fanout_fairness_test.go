package gateway

import (
	"testing"

	"gopush/internal/message"
)

// One of 100 connections reads nothing. It is closed as slow when it reaches the limit, and the
// others get every message without delay.
func TestSlowConnectionDelaysNoOther(t *testing.T) {
	t.Parallel()
	const connections, messages = 100, 20
	f := newFakeLoop(t.Fatalf, "a", "b")
	for range connections {
		f.join("a", -1)
	}
	f.deliver() // Send the answers to the subscribe requests.
	slow := f.openConns()[connections/2]
	f.engine.full[slow.fd] = true
	fd, limit := slow.fd, f.loop.g.limits.Load().MaxPendingMessages
	for i := range messages {
		f.keys.post("a", false)
		f.deliver()
		for _, c := range f.openConns() {
			if r := f.readers[c.fd]; c.fd != fd && r.seen != f.keys.keys["a"].last {
				t.Fatalf("after message %d a connection had messages up to %d, want %d", i, r.seen, f.keys.keys["a"].last)
			}
		}
		if c := f.loop.find(f.readers[fd].id); (c != nil) != (i < limit) || c != nil && c.out.messages != i+1 {
			t.Fatalf("after message %d the slow connection is %+v, the bound is %d messages", i, c, limit)
		}
	}
	if n := f.loop.g.Stats.Closed[Slow].Load(); n != 1 || len(f.openConns()) != connections-1 {
		t.Errorf("%d were closed as slow and %d are left, want 1 and %d", n, len(f.openConns()), connections-1)
	}
}

// A broadcast to very many subscribers is sent in portions, and the loop polls its sockets after
// each portion. The publisher does only a few writes itself. A message of another key does not wait
// for the end of the broadcast.
func TestBroadcastSpansTurns(t *testing.T) {
	t.Parallel()
	const connections = 5000
	f := newFakeLoop(t.Fatalf, "a", "b")
	writes := 0
	for range connections {
		f.join("a", -1)
	}
	f.join("b", -1)
	f.deliver()
	other := f.readers[f.fds]
	onWrite := f.engine.onWrite
	f.engine.onWrite = func(fd int32, b []byte) {
		writes++
		onWrite(fd, b)
	}

	f.keys.post("a", false)
	f.loop.Flush()
	if writes > publisherWrites {
		t.Errorf("a publisher did %d writes, want at most %d", writes, publisherWrites)
	}
	f.keys.post("b", false)
	f.loop.drainQueue()
	for before := writes; f.loop.fanout.Run(f.loop, turnBudget); before = writes {
		if n := writes - before; n > turnBudget {
			t.Fatalf("a turn of the loop did %d writes, want at most %d", n, turnBudget)
		}
		if other.seen != message.IDStep {
			t.Fatalf("the message of the other key waits after %d writes", writes)
		}
	}
	if writes != connections+1 {
		t.Errorf("%d writes, want %d", writes, connections+1)
	}
}
