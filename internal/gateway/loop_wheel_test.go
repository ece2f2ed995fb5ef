package gateway

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"gopush/internal/gateway/slab"
)

// In this model test, a connection must expire exactly at its latest deadline, and its tokens must
// be checked exactly at the time that was set last.
func TestWheelMatchesModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var w wheel
		var conns slab.Slab[conn]
		var all []*conn
		for range rapid.IntRange(1, 8).Draw(t, "connections") {
			i := conns.Alloc()
			c := conns.At(i)
			c.index = i
			all = append(all, c)
		}
		due, checks := make(map[*conn]uint32), make(map[*conn]uint32)
		now := uint32(0)
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				c := rapid.SampledFrom(all).Draw(t, "connection")
				after := rapid.SampledFrom([]uint32{1, 2, 5, 35, 511, 512, 513, 3000}).Draw(t, "after")
				due[c] = now + after
				w.set(&conns, c, now+after)
			},
			"set token check": func(t *rapid.T) {
				c := rapid.SampledFrom(all).Draw(t, "connection")
				after := rapid.SampledFrom([]uint32{0, 1, 2, 5, 35, 511, 512, 3000}).Draw(t, "after")
				delete(checks, c)
				if after > 0 {
					checks[c] = now + after
					after += now
				}
				w.setTokenCheck(&conns, c, after)
			},
			"remove": func(t *rapid.T) {
				c := rapid.SampledFrom(all).Draw(t, "connection")
				delete(due, c)
				w.remove(&conns, c)
			},
			"advance": func(t *rapid.T) {
				next := now + rapid.SampledFrom([]uint32{0, 1, 3, 40, 600}).Draw(t, "seconds")
				var want, got []uint32
				for kind, times := range []map[*conn]uint32{due, checks} {
					for c, at := range times {
						if at <= next {
							want = append(want, at*100+c.index*10+uint32(kind))
							delete(times, c)
						}
					}
				}
				expired := func(c *conn) {
					if w.takeDeadline(c) {
						got = append(got, w.now*100+c.index*10)
					}
					if w.takeTokenCheck(c) {
						got = append(got, w.now*100+c.index*10+1)
					}
					w.reschedule(&conns, c)
				}
				budget := rapid.IntRange(1, 10).Draw(t, "budget")
				for w.advance(&conns, next, budget, expired) {
					continue
				}
				slices.Sort(want)
				slices.Sort(got)
				now = next
				if !slices.Equal(got, want) {
					t.Fatalf("until %d s the events were %v, want %v (digits: second, connection, 0 for a deadline or 1 for a token check)", next, got, want)
				}
			},
		})
	})
}

// Postponing a deadline, as a heartbeat does, does not change the slots of the wheel.
func TestPostponingDeadlineChangesNoSlot(t *testing.T) {
	t.Parallel()
	var w wheel
	var conns slab.Slab[conn]
	i := conns.Alloc()
	c := conns.At(i)
	c.index = i
	w.set(&conns, c, 35)
	before := w.slots
	w.set(&conns, c, 65)
	if w.slots != before {
		t.Error("the wheel was changed")
	}
	w.advance(&conns, 64, 1, func(*conn) { t.Errorf("expired at %d s, want 65", w.now) })
	expired := false
	w.advance(&conns, 65, 1, func(*conn) { expired = true })
	if !expired {
		t.Error("not expired at 65 s")
	}
}

// The callback of wheel.advance may set a new deadline. It is not called for that connection again
// until the new deadline.
func TestWheelCallbackMaySetDeadline(t *testing.T) {
	t.Parallel()
	var w wheel
	var conns slab.Slab[conn]
	for range 3 {
		i := conns.Alloc()
		c := conns.At(i)
		c.index = i
		w.set(&conns, c, 5)
	}
	var got []uint32
	w.advance(&conns, 10, 10, func(c *conn) {
		got = append(got, w.now)
		if len(got) <= 3 {
			w.set(&conns, c, w.now+2)
		}
	})
	if want := []uint32{5, 5, 5, 7, 7, 7}; !slices.Equal(got, want) {
		t.Errorf("expired at %v, want %v", got, want)
	}
}

// The callback of wheel.advance may remove other connections, including the next one in the slot.
func TestWheelCallbackMayRemoveOthers(t *testing.T) {
	t.Parallel()
	var w wheel
	var conns slab.Slab[conn]
	for range 4 {
		i := conns.Alloc()
		c := conns.At(i)
		c.index = i
		w.set(&conns, c, 5)
	}
	expired := 0
	w.advance(&conns, 5, 10, func(c *conn) {
		expired++
		if c.next != 0 && expired == 1 {
			w.remove(&conns, conns.At(c.next))
		}
	})
	if expired != 3 {
		t.Errorf("%d expired at 5 s, want 3: one was removed before", expired)
	}
}

// If very many connections expire in the same second, one call of wheel.advance handles only as
// many as its budget allows.
func TestWheelKeepsToBudget(t *testing.T) {
	t.Parallel()
	const connections, budget = 1000, 300
	var w wheel
	var conns slab.Slab[conn]
	for range connections {
		i := conns.Alloc()
		c := conns.At(i)
		c.index = i
		w.set(&conns, c, 5)
	}
	var got []int
	for more := true; more; {
		expired := 0
		more = w.advance(&conns, 7, budget, func(*conn) { expired++ })
		got = append(got, expired)
	}
	if want := []int{300, 300, 300, 100}; !slices.Equal(got, want) {
		t.Errorf("%v expired at a time, want %v", got, want)
	}
}
