package gateway

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
)

// plainProtocol is a Protocol with several subscriptions per connection and a message format that
// tests can parse.
type plainProtocol struct{}

func (plainProtocol) Read(_ Session, in []byte, _ *Step) int { return len(in) }

func (plainProtocol) Joined(_ Session, dst []byte, _ []Join) ([]byte, bool) {
	return dst, true
}

func (plainProtocol) Gap(_ Session, dst []byte, gap Gap) ([]byte, bool) {
	return fmt.Appendf(dst, "G %s %d\n", gap.Key, gap.First), true
}

func (plainProtocol) Ended(s Session, dst []byte, key string, why Reason) ([]byte, bool) {
	s.Positions(*s.State().(*[]int64))
	return fmt.Appendf(dst, "E %s %s\n", key, why), s.Subscriptions() > 1
}

func (plainProtocol) Due(Session, *Step)                                          {}
func (plainProtocol) Bye(_ Session, dst []byte, _ Reason, _ time.Duration) []byte { return dst }

// plain is the Encoding of plainProtocol.
type plain struct{}

func (plain) Append(dst []byte, key string, m *message.Message) []byte {
	return fmt.Appendf(dst, "M %s %d %s\n", key, m.ID, m.Payload)
}

// positioned is like the encoding "plain", but prefixes each message with the positions of all
// subscriptions. It keeps the positions in the session's state.
type positioned struct{ plain }

func (positioned) AppendPrefix(dst []byte, s Session, _ *message.Message) []byte {
	at := s.State().(*[]int64)
	s.Positions(*at)
	return fmt.Appendf(dst, "P %v\n", *at)
}

// subscribeAll makes the given subscriptions for c. Each resumes after its Join.After.
func (l *loop) subscribeAll(c *conn, e Encoding, joins ...Join) {
	at := make([]int64, len(joins))
	for i := range joins {
		joins[i].Encoding, joins[i].Ref, joins[i].Resume = e, uint16(i), true
	}
	l.setup.startSubscriber(l, c, plainProtocol{}, &at, joins)
}

// Some encodings prefix each message with the position (the last message ID) of every key of the
// connection. A key must keep its position after its subscription has ended, because a reconnecting
// client sends a position for each key of its request.
func TestEndedSubscriptionKeepsPosition(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dial()
	now := f.hub.Position()
	f.mu.Lock()
	f.subscribeAll(c, positioned{}, Join{Key: "a", After: now}, Join{Key: "b", After: now}, Join{Key: "c", After: now})
	f.mu.Unlock()
	f.runJobs()
	f.turn()
	f.mu.Lock()
	f.subs.End(f.loop, c, f.subs.ByName(c, subscriptionName{name: "c"}), TokenRefused)
	f.mu.Unlock()
	f.turn()
	f.got[c.fd].Reset()
	f.push("a", "x")
	f.turn()
	var at [3]int64
	if _, err := fmt.Sscanf(f.got[c.fd].String(), "P [%d %d %d]", &at[0], &at[1], &at[2]); err != nil || at[0] <= now || at[1] != now || at[2] != now {
		t.Errorf("got %q, want positions of three keys", f.got[c.fd])
	}
}

// The memory of a connection that has ended is freed before another connection is closed for lack
// of memory.
func TestEndedConnectionIsFreedBeforeOthersClose(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.g.loops = []*loop{f.loop}
	limits := *f.g.limits.Load()
	limits.MaxMemory, limits.MaxPendingBytes, limits.MaxPendingMessages = 300<<10, 10<<20, 1000
	f.g.limits.Store(&limits)
	a, b := f.dial(), f.dial()
	f.send(a, "PING")
	f.send(b, "PING")
	f.engine.full[a.fd], f.engine.full[b.fd] = true, true
	f.mu.Lock()
	f.sender.Send(f.loop, a, make([]byte, 120<<10), 1)
	f.sender.Send(f.loop, b, make([]byte, 170<<10), 1)
	f.sender.Flush(f.loop)
	f.memory.Enforce(f.loop, turnBudget)
	// The total memory use is now 320 KiB, which exceeds the limit.
	f.sender.Send(f.loop, b, make([]byte, 30<<10), 1)
	// The total drops to 200 KiB once the connection a is removed.
	f.close(a, PeerClosed)
	f.memory.Enforce(f.loop, turnBudget) // loop.turn ends with this call.
	f.removeEnded()
	f.mu.Unlock()
	if f.find(b.id) == nil || b.state == free {
		t.Error("b was closed for the memory of a, which had ended")
	}
}

// A reply that is too long to merge with another one in the batch is not overwritten by later
// output.
func TestLongRepliesOfOneTurnAreNotMixed(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	a, b := f.dial(), f.dial()
	f.push("a", strings.Repeat("a", 20<<10))
	f.push("b", strings.Repeat("b", 21<<10))
	f.send(a, "XRANGE a - +", "PING")
	f.send(b, "XRANGE b - +", "PING")
	f.mu.Lock() // Keep the loop busy, so that both replies are handled in the same turn.
	for p := f.g.pool; len(p.jobs) > 0; {
		job := p.jobs[0]
		p.jobs = p.jobs[1:]
		job()
	}
	f.mu.Unlock()
	f.turn()
	for _, c := range []*conn{a, b} {
		got := f.got[c.fd].String()
		if !strings.HasSuffix(got, "+PONG\r\n") {
			t.Errorf("connection %d got %d bytes that end with %q, want its PONG", c.fd, len(got), got[max(0, len(got)-30):])
		}
	}
}

// One client with many keys must not stall its loop. The test measures allocations, which grow like
// the time but do not depend on the machine, so it cannot be parallel.
func TestWorkForManySubscriptionsGrowsLinearly(t *testing.T) {
	allocatedFor := func(count int) uint64 {
		f := newRedisLoop(t)
		c, joins := f.dial(), make([]Join, count)
		for i := range joins {
			joins[i].Key, joins[i].After = fmt.Sprint("key", i), f.hub.Position()
		}

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f.mu.Lock()
		f.subscribeAll(c, positioned{}, joins...)
		f.mu.Unlock()
		f.runJobs()
		f.turn()
		runtime.ReadMemStats(&after)

		if f.subs.ByName(c, subscriptionName{name: joins[count-1].Key}) == nil {
			t.Fatalf("the last of %d subscriptions is missing", count)
		}
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocatedFor(100), allocatedFor(1000); many > 30*few {
		t.Errorf("100 subscriptions allocate %d bytes, and 1,000 allocate %d", few, many)
	}
}

// blockOn starts a blocking read of key, which finds no message in the store.
func (f *redisLoop) blockOn(c *conn, key string) {
	f.blockedReads.Start(f.loop, c, &Wait{
		Keys: []string{key}, Block: time.Hour,
		Try:  func(_ context.Context, dst []byte, _ []int64) ([]byte, bool) { return dst, false },
		Fail: func(dst []byte, _ error) []byte { return append(dst, "failed\n"...) },
	})
	f.runJobs()
}

func TestEndOfSubscriptionFailsOnlyAReadThatWaitsOnItsKey(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, key, want   string
		isAnswered, waits bool
	}{
		{name: "another key", key: "k", want: "E k kicked\n", waits: true},
		{name: "the key of the read", key: "read", want: "failed\nE read kicked\n"},
		{name: "the key of an answered read", key: "read", isAnswered: true},
	} {
		f := newRedisLoop(t)
		s := Session{f.loop, f.dialWith(plainProtocol{})}
		f.joinNow(s.c, Join{})
		f.blockOn(s.c, "read")
		if tt.isAnswered {
			f.expireReads()
		}

		s.Subscription(tt.key).End(Kicked)
		f.turn()
		if got := f.got[s.c.fd].String(); got != tt.want || s.IsWaiting() != tt.waits {
			t.Errorf("%s: got %q and IsWaiting() = %v, want %q and %v", tt.name, got, s.IsWaiting(), tt.want, tt.waits)
		}
	}
}

// A message may arrive after the memory of its subscriber set has been freed.
func TestSetBeyondTheSlabIsNotFound(t *testing.T) {
	t.Parallel()
	f := newFakeLoop(t.Fatalf, "o")
	if set := f.loop.subs.FindSet(f.keys.keys["o"].channel, 1<<20); set != nil {
		t.Errorf("FindSet = %+v, want nil", set)
	}
}
