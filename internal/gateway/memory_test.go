package gateway

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"gopush/internal/gateway/budget"
)

// checkScales compares the memory accounting of l with what its connections really use.
func checkScales(l *loop, fatal func(format string, args ...any)) {
	l.removeEnded()
	total, unproven, refs := int64(0), int64(0), make(map[*budget.Shared]int)
	var tracked []uint32
	l.eachConn(func(c *conn) {
		n := c.holds()
		total += int64(n)
		if c.flags&isUnproven != 0 {
			unproven += int64(n)
		}
		if c.out != nil {
			for _, ch := range c.out.chunks {
				if ch.of != nil {
					refs[ch.of]++
				}
			}
			n += c.out.shared
		}
		class := uint8(0)
		if c.aux != nil {
			class = c.aux.weight.Class()
		}
		if class != budget.ClassOf(n) {
			fatal("a connection that uses %d bytes is in class %d, want %d", n, class, budget.ClassOf(n))
		}
		if class > 0 {
			tracked = append(tracked, c.index)
		}
	})
	for shared, n := range refs {
		if total += int64(shared.Size); shared.Refs() != n {
			fatal("a shared buffer has %d references, want %d", shared.Refs(), n)
		}
	}
	if got := slices.Sorted(slices.Values(l.memory.Ledger.IDs())); !slices.Equal(got, tracked) {
		fatal("the ledger tracks the connections %v, want %v", got, tracked)
	}
	if l.memory.Ledger.Unproven() != unproven {
		fatal("the ledger has %d bytes of unproven connections, want %d", l.memory.Ledger.Unproven(), unproven)
	}
	if l.memory.Ledger.Total() != total {
		fatal("the ledger has %d bytes, want %d", l.memory.Ledger.Total(), total)
	}
}

// Whatever connections do, the accounting is correct, and the limit is enforced by closing the
// largest connections.
func TestTheHeaviestGoFirst(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		f := newFakeLoop(t.Fatalf, "o", "b")
		g := f.loop.g
		g.loops = []*loop{f.loop}
		limits := *g.limits.Load()
		limits.MaxPendingMessages = 1 << 20
		limits.MaxMemory = int64(rapid.IntRange(1, 200).Draw(t, "limit")) << 10
		g.SetLimits(limits)
		big := make([]byte, 5000)
		for i := range big {
			big[i] = '1'
		}
		t.Repeat(map[string]func(*rapid.T){
			"join":   func(t *rapid.T) { f.join(rapid.SampledFrom([]string{"o", "b"}).Draw(t, "key"), -1) },
			"resume": func(*rapid.T) { f.join("o", 0) },
			"read":   func(*rapid.T) { f.read(); f.deliver() },
			"stall": func(t *rapid.T) {
				if all := f.living(); len(all) > 0 {
					f.engine.full[rapid.SampledFrom(all).Draw(t, "who").fd] = true
				}
			},
			"room": func(t *rapid.T) {
				if all := f.living(); len(all) > 0 {
					f.engine.room(f.loop, rapid.SampledFrom(all).Draw(t, "who"))
				}
			},
			"input": func(t *rapid.T) {
				if all := f.living(); len(all) > 0 {
					c := rapid.SampledFrom(all).Draw(t, "who")
					in := make([]byte, rapid.IntRange(0, 20000).Draw(t, "bytes"))
					c.in = &buffer{data: in}
					f.loop.memory.Update(c)
				}
			},
			"post": func(t *rapid.T) {
				f.keys.post(rapid.SampledFrom([]string{"o", "b"}).Draw(t, "key"), rapid.Bool().Draw(t, "stored"))
				f.deliver()
			},
			"fat": func(t *rapid.T) {
				if all := f.living(); len(all) > 0 {
					f.loop.sender.Send(f.loop, rapid.SampledFrom(all).Draw(t, "who"), big, 0)
					f.loop.sender.Flush(f.loop)
				}
			},
			"turn": func(t *rapid.T) {
				weights := make(map[int32]uint8)
				for _, c := range f.living() {
					if c.aux != nil {
						weights[c.fd] = c.aux.weight.Class()
					}
				}
				f.loop.memory.Enforce(f.loop, slice)
				heaviest := uint8(0)
				for _, c := range f.living() {
					heaviest = max(heaviest, weights[c.fd])
					delete(weights, c.fd)
				}
				for fd, class := range weights {
					if class < heaviest {
						t.Fatalf("connection %d of class %d is closed, and one of class %d is not", fd, class, heaviest)
					}
				}
				if held := f.loop.memory.Ledger.Total(); held > limits.MaxMemory {
					t.Fatalf("%d bytes are held, more than %d", held, limits.MaxMemory)
				}
			},
			"": func(t *rapid.T) { checkScales(f.loop, t.Fatalf) },
		})
	})
}

// If the largest connection is on another loop, that loop closes it.
func TestTheHeaviestGoFirstInAnotherLoop(t *testing.T) {
	t.Parallel()
	a, b := newFakeLoop(t.Fatalf, "k"), newFakeLoop(t.Fatalf, "k")
	g := a.loop.g
	b.loop.g = g
	g.loops = []*loop{a.loop, b.loop}
	limits := *g.limits.Load()
	limits.MaxMemory = 10 << 10
	g.SetLimits(limits)
	hold := func(f *fakeLoop, n int) *conn {
		f.join("k", -1)
		c := f.living()[len(f.living())-1]
		in := make([]byte, n)
		c.in = &buffer{data: in}
		f.loop.memory.Update(c)
		return c
	}
	hold(b, 8<<10)
	hold(b, 1<<10)
	hold(a, 1<<10)
	hold(a, 2<<10)
	b.loop.memory.Ledger.Publish()
	if a.loop.memory.Enforce(a.loop, slice); len(a.living()) != 2 || len(b.living()) != 2 {
		t.Fatalf("%d and %d connections are left, want 2 and 2: the other loop is to close one", len(a.living()), len(b.living()))
	}
	b.loop.drainInbox()
	if len(a.living()) != 2 || len(b.living()) != 1 {
		t.Errorf("%d and %d connections are left, want 2 and 1", len(a.living()), len(b.living()))
	}
	if got := g.Stats.Closed[Memory].Load(); got != 1 {
		t.Errorf("%d are counted as closed, want 1", got)
	}
}

// Catch-ups wait for memory, and continue when earlier ones release theirs.
func TestResumesWaitForRoom(t *testing.T) {
	t.Parallel()
	f := newFakeLoop(t.Fatalf, "o")
	f.loop.g.loops = []*loop{f.loop}
	limits := *f.loop.g.limits.Load()
	limits.MaxMemory = 4 * pageReserve
	f.loop.g.SetLimits(limits)
	for range 7 {
		f.keys.post("o", true)
	}
	f.deliver()
	for range 20 {
		f.join("o", 0)
	}
	if reads := len(f.loop.g.pool.jobs); reads == 0 || reads > 3 {
		t.Fatalf("%d pages are read at a time, want 1 to 3", reads)
	}
	if got := f.loop.g.Stats.Hungry.Load(); got < 17 {
		t.Errorf("%d wait for room, want 17 or more", got)
	}
	for range 1000 {
		if !f.read() {
			break
		}
		f.deliver()
		f.loop.memory.Enforce(f.loop, slice)
		if len(f.loop.g.pool.jobs) > 3 {
			t.Fatalf("%d pages are read at a time", len(f.loop.g.pool.jobs))
		}
	}
	f.settle()
	if got := f.loop.g.Stats.Hungry.Load(); got != 0 {
		t.Errorf("%d wait for room when all have got theirs", got)
	}
	if got := len(f.living()); got != 20 {
		t.Errorf("%d connections are left, want 20", got)
	}
}

// Loops keep closing connections over several turns until the memory limit is met, even if nothing
// else changes between turns.
func TestTheBoundIsKeptOverTurns(t *testing.T) {
	t.Parallel()
	a, b := newFakeLoop(t.Fatalf, "k"), newFakeLoop(t.Fatalf, "k")
	g := a.loop.g
	b.loop.g = g
	g.loops = []*loop{a.loop, b.loop}
	const each, n, most = 1 << 10, 50, 20 << 10
	limit := func(bytes int64) {
		limits := *g.limits.Load()
		limits.MaxMemory = bytes
		g.SetLimits(limits)
	}
	turns := func() {
		for more := true; more; {
			more = false
			for _, f := range []*fakeLoop{a, b} {
				f.loop.drainInbox()
				more = f.loop.memory.Enforce(f.loop, 3) || more
			}
		}
	}
	for _, f := range []*fakeLoop{a, b} {
		for range n {
			f.join("k", -1)
		}
		for i, c := range f.living() {
			in := make([]byte, each+i)
			c.in = &buffer{data: in}
			f.loop.memory.Update(c)
		}
		f.loop.memory.Ledger.Publish()
	}
	steps := []struct {
		what  string
		bytes int64
	}{{"when it was passed", most}, {"when it was lowered", most / 2}}
	for _, s := range steps {
		limit(s.bytes)
		turns()
		if held := g.Held(); held > s.bytes || held < s.bytes/2 {
			t.Errorf("%d bytes are held %s, want at most %d, and not much less", held, s.what, s.bytes)
		}
	}
}

// Connections without a credential are closed first if they use much memory. They stay open if
// other connections are the ones that use much memory.
func TestMemoryOfConnectionsWithoutACredential(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		// These are the bytes that the subscriber uses, and the bytes that each of four connections
		// without a credential uses.
		subscriber, without int
		stays               bool
	}{
		{"they hold much", 6 << 10, 2 << 10, true},
		{"they hold little", 12 << 10, 200, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			f := newFakeLoop(t.Fatalf, "k")
			g := f.loop.g
			g.loops = []*loop{f.loop}
			limits := *g.limits.Load()
			limits.MaxMemory = 10 << 10
			g.SetLimits(limits)
			hold := func(n int, flags flags) id {
				f.join("k", -1)
				c := f.living()[len(f.living())-1]
				in := make([]byte, n)
				c.in, c.flags = &buffer{data: in}, c.flags|flags
				f.loop.memory.Update(c)
				return c.id
			}
			subscriber := hold(tt.subscriber, 0)
			for range 4 {
				hold(tt.without, isUnproven)
			}
			f.loop.memory.Enforce(f.loop, slice)
			if stays := f.loop.find(subscriber) != nil; stays != tt.stays {
				t.Errorf("the subscriber stays: %v, want %v; %d connections are left", stays, tt.stays, len(f.living()))
			}
			if without := len(f.living()); !tt.stays && without != 4 {
				t.Errorf("%d connections are left, want 4", without)
			}
			if f.loop.memory.Ledger.Total() > limits.MaxMemory {
				t.Errorf("%d bytes are held, more than %d", f.loop.memory.Ledger.Total(), limits.MaxMemory)
			}
		})
	}
}
