package gateway

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/testkit/testenv"
)

// modelStream is the test's model of a connection that subscribes to several keys.
type modelStream struct {
	c     *conn
	id    id
	keys  []string
	seen  map[string]int64
	ended map[string]bool
	pos   bool
}

// Whatever happens to connections that subscribe to several keys, each gets every stored message of
// each key once and in order, until that subscription ends.
func TestStreamsMissNoStoredMessage(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(30) {
		runStreams(t, seed)
		if t.Failed() {
			return
		}
	}
}

func runStreams(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 1))
	f := newRedisLoop(t)
	f.g.loops = []*loop{f.loop}
	limits := *f.g.limits.Load()
	limits.MaxPendingBytes, limits.MaxPendingMessages = 1<<20, 4
	limits.Namespaces = namespace.New(namespace.Defaults{}, namespace.Namespace{SlowConsumers: new(namespace.SlowPolicy(r.IntN(3)))})
	f.g.limits.Store(&limits)
	names := []string{"a", "b", "c", "d"}
	pushed := map[string][]int64{}
	var all []*modelStream
	log := []string{}
	logf := func(format string, a ...any) { log = append(log, fmt.Sprintf(format, a...)) }
	alive := func() (l []*modelStream) {
		for _, s := range all {
			if f.find(s.id) != nil && s.c.state == open {
				l = append(l, s)
			}
		}
		return l
	}
	locked := func(do func()) { f.mu.Lock(); do(); f.mu.Unlock() }
	check := func(final bool) {
		for _, s := range all {
			buf := f.got[s.c.fd]
			if s.id != s.c.id {
				buf = new(bytes.Buffer)
			}
			for line := range strings.SplitSeq(buf.String(), "\n") {
				if words := strings.SplitN(line, " ", 4); len(words) == 4 && words[0] == "M" {
					key := words[1]
					messageID, err := strconv.ParseInt(words[2], 10, 64)
					if err != nil {
						t.Fatal(err)
					}
					if messageID <= s.seen[key] {
						t.Errorf("seed %d: again or out of order: %s after %d", seed, line, s.seen[key])
					}
					for _, m := range pushed[key] {
						if m > s.seen[key] && m < messageID {
							t.Errorf("seed %d: lost %d of %s before %d", seed, m, key, messageID)
							break
						}
					}
					s.seen[key] = messageID
				}
			}
			buf.Reset()
			if final && f.find(s.id) != nil && s.c.state == open {
				for _, key := range s.keys {
					if l := pushed[key]; !s.ended[key] && len(l) > 0 && l[len(l)-1] > s.seen[key] {
						t.Errorf("seed %d: fd %d: %s stays at %d, want %d; resuming %+v", seed, s.c.fd, key, s.seen[key], l[len(l)-1], s.c.firstCatchUp())
					}
				}
			}
		}
	}
	for range 60 {
		l := alive()
		switch op := r.IntN(10); {
		case op == 0 && len(all) < 4:
			c := f.dial()
			s := &modelStream{c: c, id: c.id, seen: map[string]int64{}, ended: map[string]bool{}, pos: r.IntN(2) == 0}
			var joins []Join
			for _, i := range r.Perm(4)[:1+r.IntN(4)] {
				key, after := names[i], int64(0)
				if p := pushed[key]; len(p) > 0 && r.IntN(2) == 0 {
					after = p[r.IntN(len(p))]
				}
				s.keys, s.seen[key] = append(s.keys, key), after
				joins = append(joins, Join{Key: key, After: after})
			}
			all = append(all, s)
			logf("stream fd %d %v pos %v", c.fd, joins, s.pos)
			locked(func() {
				if s.pos {
					f.subscribeAll(c, positioned{}, joins...)
				} else {
					f.subscribeAll(c, plain{}, joins...)
				}
				f.sender.Flush(f.loop)
				f.removeEnded()
			})
		case op <= 4:
			hold := r.IntN(3) == 0
			if hold {
				f.mu.Lock()
			}
			for range 1 + r.IntN(6) {
				key := names[r.IntN(4)]
				id := f.push(key, strings.Repeat("x", 1+r.IntN(3)*r.IntN(9000)))
				messageID, err := message.ParseID(id)
				if err != nil {
					t.Fatal(err)
				}
				pushed[key] = append(pushed[key], messageID)
				logf("push %s %d", key, messageID)
			}
			if hold {
				f.mu.Unlock()
			}
		case op == 5 && len(l) > 0:
			s := l[r.IntN(len(l))]
			logf("full %d", s.c.fd)
			f.engine.full[s.c.fd] = true
		case op == 6 && len(l) > 0:
			s := l[r.IntN(len(l))]
			logf("room %d", s.c.fd)
			locked(func() { f.engine.makeWritable(f.loop, s.c); f.removeEnded() })
		case op == 7:
			logf("turn")
			f.turn()
		case op == 8:
			p := f.g.pool
			if len(p.jobs) > 0 {
				job := p.jobs[0]
				p.jobs = p.jobs[1:]
				logf("job")
				job()
			}
		case op == 9 && len(l) > 0 && r.IntN(3) == 0:
			s := l[r.IntN(len(l))]
			key := s.keys[r.IntN(len(s.keys))]
			if s.ended[key] {
				break
			}
			logf("end %d %s", s.c.fd, key)
			s.ended[key] = true
			locked(func() {
				f.subs.End(f.loop, s.c, f.subs.ByName(s.c, subscriptionName{name: key}), TokenRefused)
				f.sender.Flush(f.loop)
				f.removeEnded()
			})
		}
		check(false)
		locked(func() { checkLedger(f.loop, t.Errorf) })
		if t.Failed() {
			t.Log(strings.Join(log, "\n"))
			return
		}
	}
	for range 300 {
		f.turn()
		for _, s := range alive() {
			locked(func() { f.engine.makeWritable(f.loop, s.c); f.removeEnded() })
		}
		f.runJobs()
	}
	f.turn()
	check(true)
	if t.Failed() {
		t.Log(strings.Join(log, "\n"))
	}
}
