package schedule

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/testkit/testenv"
)

// maxSkew is how far the fastest clock is ahead of the slowest.
const maxSkew = 3 * time.Second

// A promise says how often the message of an acknowledged push must be stored in the end.
type promise struct {
	at          time.Time
	least, most int
}

type model struct {
	*world
	promises map[string]*promise // by payload
	backends int                 // how many are still running
}

// TestModel interleaves the store calls of three backends and two leaders, with skewed clocks,
// failures, and partial and late writes. In the middle, the data moves to another store.
func TestModel(t *testing.T) {
	t.Parallel()
	for kind, seeds := range map[string]uint64{"memory": 30, "pebble": 1, "redis": 1, "postgres": 1} {
		for i := range seeds {
			t.Run(fmt.Sprintf("%s/%d", kind, i), func(t *testing.T) {
				t.Parallel()
				if kind != "memory" {
					testenv.Slow(t)
				}
				m := &model{world: newWorld(t, kind), promises: map[string]*promise{}}
				m.rand = rand.New(rand.NewPCG(testenv.Seed(t), i))
				keys := []string{"room", "room2", "inbox:#42"}
				m.run(keys)
				m.checkPromises(keys)
			})
		}
	}
}

func (m *model) run(keys []string) {
	actors := []*actor{m.startActor(func(a *actor) { m.lead(a, 0) }), m.startActor(func(a *actor) { m.lead(a, maxSkew) })}
	for _, key := range keys {
		m.backends++
		actors = append(actors, m.startActor((&backend{model: m, key: key, current: map[string]*promise{}}).run))
	}
	for turn := 0; len(actors) > 0; turn++ {
		// Long turns let one actor finish whole requests while the others are frozen.
		i := m.rand.IntN(len(actors))
		for range 1 << m.rand.IntN(5) {
			if !actors[i].step() {
				actors = slices.Delete(actors, i, i+1)
				break
			}
		}
		m.advance(time.Duration(m.rand.IntN(1000)) * time.Millisecond)
		if m.rand.IntN(50) == 0 {
			m.advance(writeGrace)
		}
		m.late = slices.DeleteFunc(m.late, func(write func() error) bool { return m.rand.IntN(10) == 0 && must(true, write()) })
		// The order of parallel calls varies, and with it the length of a run.
		if m.move != nil && (turn == 200 || m.backends == 1) {
			m.move()
			m.move = nil
		}
	}
	if m.move != nil {
		m.t.Error("the run has ended before the data was moved")
	}
}

func (m *model) lead(a *actor, skew time.Duration) {
	s := m.newService(a, skew, func(p message.Push) error {
		if early := m.promises[string(p.Payload)].at.Sub(m.now.Add(skew)); early > 0 {
			m.t.Errorf("%s is pushed %v early", p.Payload, early)
		}
		return a.call(func(bool) error { return m.append(p) })
	})
	for m.backends > 0 {
		_ = s.fireDue(m.t.Context()) // The store fails on purpose.
	}
}

func (m *model) checkPromises(keys []string) {
	m.advance(time.Hour)
	must(0, m.newService(m.store, 0, m.append).fireDue(m.t.Context()))
	if n := must(m.store.CountItems(m.t.Context(), EntrySet)); n != 0 {
		m.t.Errorf("%d entries remain in the queue", n)
	}
	counts := map[string]int{}
	for _, key := range keys {
		for _, payload := range m.stored(key) {
			counts[payload]++
		}
	}
	for payload, p := range m.promises {
		if n := counts[payload]; n < p.least || n > p.most {
			m.t.Errorf("%s was stored %d times, want %d to %d", payload, n, p.least, p.most)
		}
	}
}

// A backend changes the schedules of one key. It repeats each request until a node answers it.
type backend struct {
	*model
	actor   *actor
	key     string
	current map[string]*promise // the last push of each name
	sent    []message.Push
}

func (b *backend) run(a *actor) {
	b.actor = a
	for i := range 70 {
		name, id := []string{"a", "ab"}[b.rand.IntN(2)], fmt.Appendf(nil, "%s/%d", b.key, i)
		switch n := b.rand.IntN(12); {
		case n < 6 || len(b.sent) == 0:
			p := &promise{at: b.now.Add(time.Duration(b.rand.Int64N(int64(16*time.Second))) - time.Second), least: 1, most: 1}
			b.promises[string(id)] = p
			b.send(message.Push{Key: b.key, Payload: id, IdemKey: id, Expire: time.Hour, Schedule: &message.Schedule{Name: name, At: p.at}})
			b.end(name)
			b.current[name] = p
		case n < 9:
			b.cancel(name)
		case n == 9:
			b.send(message.Push{Key: b.key, IdemKey: id, Schedule: &message.Schedule{Cancels: true}})
			b.end("a")
			b.end("ab")
		case n == 10:
			b.send(b.sent[b.rand.IntN(len(b.sent))]) // A repeat must have no effect.
		default:
			b.checkList()
		}
	}
	b.backends--
}

func (b *backend) anyNode() *Service {
	return b.newService(b.actor, maxSkew*time.Duration(b.rand.IntN(2)), nil)
}

func (b *backend) mayBeDue(at time.Time) bool { return !at.After(b.now.Add(maxSkew)) }

func (b *backend) send(p message.Push) {
	b.sent = append(b.sent, p)
	for original := *p.Schedule; ; {
		p.Schedule = new(original)
		if b.anyNode().Publish(b.t.Context(), []message.Push{p})[0].Err == nil {
			return
		}
	}
}

// end records that the push of that name was replaced or cancelled, unless it was too late.
func (b *backend) end(name string) {
	if p := b.current[name]; p != nil {
		p.least = 0
		if !b.mayBeDue(p.at) {
			p.most = 0
		}
	}
	delete(b.current, name)
}

func (b *backend) cancel(name string) {
	p := b.current[name]
	for hasFailed := false; ; hasFailed = true {
		switch n, err := b.anyNode().Cancel(b.t.Context(), b.key, name); {
		case err != nil:
			continue
		case n == 1 && p != nil:
			p.most = 0
			b.end(name)
		case n != 0:
			b.t.Errorf("Cancel(%q, %q) = %d, but nothing was scheduled", b.key, name, n)
		case hasFailed:
			b.end(name)
		case p != nil && !b.mayBeDue(p.at):
			b.t.Errorf("Cancel(%q, %q) = 0, but the push is not due", b.key, name)
		}
		return
	}
}

// checkList compares the pushes that are not due yet with the model.
func (b *backend) checkList() {
	pushes, _, err := b.newService(b.store, 0, nil).List(b.t.Context(), b.key, "", 10)
	var got, want []*promise
	for _, p := range must(pushes, err) {
		if listed := b.promises[string(p.Payload)]; !b.mayBeDue(listed.at) {
			got = append(got, listed)
		}
	}
	for _, name := range []string{"a", "ab"} {
		if p := b.current[name]; p != nil && !b.mayBeDue(p.at) {
			want = append(want, p)
		}
	}
	if !slices.Equal(got, want) {
		b.t.Errorf("List(%q) has the pending pushes %v, want %v", b.key, got, want)
	}
}
