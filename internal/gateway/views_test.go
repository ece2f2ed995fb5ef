package gateway

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"gopush/internal/message"
	"gopush/internal/message/tagfilter"
	"gopush/internal/namespace"
)

// patching is a DeltaEncoding whose patches name the payload of their base. It counts them.
type patching struct {
	plain
	count *int
}

func (p patching) AppendPatch(dst []byte, key string, base, m *message.Message) []byte {
	*p.count++
	return fmt.Appendf(dst, "D %s %d %s %s\n", key, m.ID, m.Payload, base.Payload)
}

// answering is a protocol that sends the first missed messages in its answer.
type answering struct{ plainProtocol }

func (answering) Joined(_ Session, dst []byte, joins []Join) ([]byte, bool) {
	for _, j := range joins {
		for i := range j.Missed {
			dst = plain{}.Append(dst, j.Key, &j.Missed[i])
		}
	}
	return dst, true
}

// subscribeWith adds a connection that subscribes to the key "k", without running a turn.
func (f *redisLoop) subscribeWith(j Join) *conn {
	c := f.dialWith(answering{})
	j.Key = "k"
	from := len(f.requests.Answers)
	f.subs.Subscribe(f.loop, c, []Join{j})
	f.requests.SendAnswers(f.loop, c, from)
	return c
}

// colorFilter returns a filter for the tag "color", or nil if the color is empty.
func colorFilter(color string) *tagfilter.Filter {
	filter, _ := tagfilter.Parse([]string{"color=" + color})
	return filter
}

// pushColored posts a message to the key "k" without delivering it.
func (f *redisLoop) pushColored(payload, color string, expire time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	push := message.Push{Key: "k", Payload: []byte(payload), Expire: expire, Meta: &message.Meta{Tags: map[string]string{"color": color}}}
	if results := f.hub.Publish(f.t.Context(), []message.Push{push}); results[0].Err != nil {
		f.t.Fatal(results[0].Err)
	}
}

func (f *redisLoop) setPolicy(p namespace.SlowPolicy, maxPending int, isCache bool) {
	limits := testLimits()
	limits.MaxPendingMessages = maxPending
	limits.Namespaces = namespace.New(namespace.Defaults{}, namespace.Namespace{Prefix: "k", SlowConsumers: &p, Cache: &isCache})
	f.g.limits.Store(&limits)
}

// viewClient is a subscriber in the model of TestViewsDeliverWhatSubscribersAskFor.
type viewClient struct {
	id    id
	fd    int32
	color string // empty without a filter
	first int    // the number of the first message that the client may get
}

type coloredMessage struct {
	color    string
	isStored bool
}

// check checks the client's output. The payload of each message is its index in "pushed".
func (v viewClient) check(t *rapid.T, output string, pushed []coloredMessage, isComplete bool) {
	next, last := v.first, ""
	expectNoneBefore := func(end int) {
		for ; next < end; next++ {
			if m := pushed[next]; m.isStored && (v.color == "" || v.color == m.color) {
				t.Fatalf("client %+v did not get message %d:\n%s", v, next, output)
			}
		}
	}
	for line := range strings.Lines(output) {
		var kind, key, base string
		var messageID, number int
		_, _ = fmt.Sscan(line, &kind, &key, &messageID, &number, &base)
		switch {
		case kind == "G", number < next, v.color != "" && v.color != pushed[number].color:
			t.Fatalf("client %+v must not get %q:\n%s", v, line, output)
		case kind == "D" && base != last:
			t.Fatalf("client %+v cannot apply the patch %q:\n%s", v, line, output)
		}
		expectNoneBefore(number)
		next, last = number+1, fmt.Sprint(number)
	}
	if isComplete {
		expectNoneBefore(len(pushed))
	}
}

// Subscribers with and without filters and deltas join, resume, block and leave in the middle of
// fan-out passes. Each must get the stored messages that pass its filter, in order and without a
// gap notice, and only patches against the message that it got last.
func TestViewsDeliverWhatSubscribersAskFor(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		f := newRedisLoop(t)
		policy := rapid.SampledFrom([]namespace.SlowPolicy{namespace.SlowDrop, namespace.SlowLatest})
		f.setPolicy(policy.Draw(rt, "policy"), 2, false)
		deltas := patching{count: new(int)}
		var clients []viewClient
		var pushed []coloredMessage
		join := func(t *rapid.T) {
			v := viewClient{color: rapid.SampledFrom([]string{"", "", "red", "blue"}).Draw(t, "color"), first: len(pushed)}
			j := Join{Encoding: plain{}, Filter: colorFilter(v.color)}
			if rapid.Bool().Draw(t, "deltas") {
				j.Encoding = deltas
			}
			if rapid.Bool().Draw(t, "resumes") {
				j.Resume, j.Check, v.first = true, rapid.Bool().Draw(t, "check"), 0
			}
			c := f.subscribeWith(j)
			v.id, v.fd = c.id, c.fd
			clients = append(clients, v)
		}
		push := func(t *rapid.T) {
			for range rapid.IntRange(1, 4).Draw(t, "messages") {
				m, expire := coloredMessage{color: rapid.SampledFrom([]string{"red", "blue", "green"}).Draw(t, "color")}, time.Duration(0)
				m.isStored = rapid.Bool().Draw(t, "stored")
				if m.isStored {
					expire = time.Hour
				}
				f.pushColored(fmt.Sprint(len(pushed)), m.color, expire)
				pushed = append(pushed, m)
			}
		}
		toAny := func(do func(c *conn)) func(*rapid.T) {
			return func(t *rapid.T) {
				if len(clients) > 0 {
					if c := f.find(rapid.SampledFrom(clients).Draw(t, "client").id); c != nil {
						do(c)
					}
				}
			}
		}
		rt.Repeat(map[string]func(*rapid.T){
			"join": join, "push": push, "push too": push,
			"leave":         toAny(func(c *conn) { f.closeNow(c, PeerClosed) }),
			"block":         toAny(func(c *conn) { f.engine.full[c.fd] = true }),
			"make writable": toAny(func(c *conn) { f.engine.makeWritable(f.loop, c) }),
			"read":          func(*rapid.T) { f.runJobs() },
			"deliver":       func(*rapid.T) { f.turn() },
			"deliver some": func(t *rapid.T) {
				f.drainQueue()
				f.fanout.Run(f.loop, rapid.IntRange(1, 4).Draw(t, "budget"))
			},
		})
		for range 3 {
			f.turn()
			for _, v := range clients {
				if c := f.find(v.id); c != nil {
					f.engine.makeWritable(f.loop, c)
				}
			}
			f.runJobs()
		}
		for _, v := range clients {
			v.check(rt, f.got[v.fd].String(), pushed, f.find(v.id) != nil)
			if c := f.find(v.id); c != nil {
				f.closeNow(c, PeerClosed)
			}
		}
		f.turn()
		if f.views.viewers != nil || f.memory.extra != nil || f.subs.sets.InUse() != 1 {
			rt.Fatalf("%d viewers, the charges %v and %d sets are left", len(f.views.viewers), f.memory.extra, f.subs.sets.InUse()-1)
		}
	})
}

func TestPatchIsEncodedOnceForAllSubscribers(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	deltas := patching{count: new(int)}
	var all []*conn
	for i := range 10 {
		for range 100 {
			all = append(all, f.subscribeWith(Join{Encoding: deltas}))
		}
		f.pushColored(fmt.Sprint(i), "red", 0)
		f.turn()
	}
	if *deltas.count != 9 {
		t.Errorf("%d patches were encoded for 10 messages, want 9", *deltas.count)
	}
	for i, c := range all {
		if got := f.got[c.fd].String(); strings.Count(got, "M k") != 1 || strings.Count(got, "D k") != 9-i/100 {
			t.Fatalf("subscriber %d got %q, want one whole message and then patches", i, got)
		}
	}
}

func TestPatchesContinueAfterRecovery(t *testing.T) {
	t.Parallel()
	for _, inAnswer := range []bool{false, true} {
		f := newRedisLoop(t)
		f.pushColored("missed", "red", time.Hour)
		c := f.subscribeWith(Join{Encoding: patching{count: new(int)}, Resume: true, Check: inAnswer})
		f.runJobs()
		f.pushColored("live", "red", time.Hour)
		f.turn()
		if !strings.HasSuffix(f.got[c.fd].String(), " live missed\n") {
			t.Errorf("with Check = %t, the client got %q, want a patch against the missed message", inAnswer, f.got[c.fd])
		}
	}
}

// The budget of a turn shows how much work a message causes.
func TestFilterIsEvaluatedOnceForAllSubscribers(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	var all []*conn
	for i := range 5000 {
		all = append(all, f.subscribeWith(Join{Encoding: plain{}, Filter: colorFilter(fmt.Sprint(i % 100))}))
	}
	f.pushColored("m", "7", 0)
	f.drainQueue()
	if more := f.fanout.Run(f.loop, 55); more {
		t.Error("a message for 50 of 5000 subscribers needs more than 55 steps")
	}
	for i, c := range all {
		if got := f.got[c.fd].Len() > 0; got != (i%100 == 7) || f.views.Position(c, &c.first) != all[7].first.seen {
			t.Fatalf("subscriber %d got %q, and is at %d", i, f.got[c.fd], f.views.Position(c, &c.first))
		}
	}
}

func TestLargeFiltersDoNotDelayOtherSubscribers(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	for i := range 2000 {
		filter, err := tagfilter.Parse(slices.Repeat([]string{fmt.Sprint("color=", i)}, tagfilter.MaxNodes-1))
		if err != nil {
			t.Fatal(err)
		}
		f.subscribeWith(Join{Encoding: plain{}, Filter: filter})
	}
	other := f.subscribeWith(Join{Encoding: plain{}})
	f.pushColored("m", "red", 0)
	f.drainQueue()
	if more := f.fanout.Run(f.loop, turnBudget); !more || f.got[other.fd].Len() == 0 {
		t.Errorf("after one turn, more = %t and the last subscriber has %q; want an unfinished pass, and the message", more, f.got[other.fd])
	}
}

func TestOneMemberPaysForTheBaseOfPatches(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	const size = 100_000
	deltas := patching{count: new(int)}
	all := []*conn{f.subscribeWith(Join{Encoding: deltas}), f.subscribeWith(Join{Encoding: deltas})}
	f.pushColored(strings.Repeat("x", size), "red", 0)
	f.turn()
	for i, c := range all {
		if f.memory.Ledger.Total()/size != 1 {
			t.Errorf("%d subscribers use %d bytes, want about %d", len(all)-i, f.memory.Ledger.Total(), size)
		}
		f.closeNow(c, PeerClosed)
	}
	if f.memory.Ledger.Total() != 0 {
		t.Errorf("%d bytes are used without subscribers", f.memory.Ledger.Total())
	}
}

func TestCacheRecoveryFindsNewestMatch(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.setPolicy(namespace.SlowClose, math.MaxInt, true)
	for i, color := range slices.Concat([]string{"red", "red"}, slices.Repeat([]string{"blue"}, searchMessages+10)) {
		f.pushColored(fmt.Sprint(i), color, time.Hour)
	}
	for color, want := range map[string][]string{"red": {"1"}, "blue": {fmt.Sprint(searchMessages + 11)}, "green": nil} {
		for _, inAnswer := range []bool{false, true} {
			c := f.subscribeWith(Join{Encoding: plain{}, Filter: colorFilter(color), Resume: true, Check: inAnswer})
			f.runJobs()
			f.turn()
			var got []string
			for line := range strings.Lines(f.got[c.fd].String()) {
				words := strings.Fields(line)
				got = append(got, words[len(words)-1])
			}
			if !slices.Equal(got, want) || c.firstCatchUp() != nil {
				t.Errorf("the filter for %s with Check = %t gets %q, want %q", color, inAnswer, got, want)
			}
		}
	}
}

// An earlier catch-up has left the message 8 as the base of the view.
func TestPatchFollowsACatchUpOnlyIfTheViewHasItsLastMessage(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		last message.Message
		want bool
	}{
		{"a newer message", message.Message{ID: 12, Payload: []byte("b")}, true},
		{"the same content", message.Message{ID: 4, Payload: []byte("a")}, true},
		{"another payload", message.Message{ID: 4, Payload: []byte("b")}, false},
		{"another form", message.Message{ID: 4, Payload: []byte("a"), Form: message.Fields}, false},
	} {
		f := newRedisLoop(t)
		c := f.subscribeWith(Join{Encoding: patching{count: new(int)}})
		for _, m := range []*message.Message{{ID: 8, Payload: []byte("a")}, &tt.last} {
			f.views.SetBase(c, c.first.ref, m)
			f.views.ShareBase(f.loop, c, &c.first)
		}

		f.pushColored("live", "red", 0)
		f.turn()
		if got := f.got[c.fd].String(); strings.HasPrefix(got, "D ") != tt.want {
			t.Errorf("%s: the client got %q, want a patch: %t", tt.name, got, tt.want)
		}
	}
}

func TestCatchUpDoesNotInterruptThePatchesOfLiveSubscribers(t *testing.T) {
	t.Parallel()
	f, deltas := newRedisLoop(t), patching{count: new(int)}
	live, late := f.subscribeWith(Join{Encoding: deltas}), f.subscribeWith(Join{Encoding: deltas})
	f.pushColored("a", "red", 0)
	f.turn()

	// A catch-up has read a message from the store that no fan-out pass has delivered yet.
	f.views.SetBase(late, late.first.ref, &message.Message{ID: math.MaxInt64, Payload: []byte("b")})
	f.views.ShareBase(f.loop, late, &late.first)
	f.pushColored("b", "red", 0)
	f.turn()
	if got := f.got[live.fd].String(); !strings.HasSuffix(got, " b a\n") {
		t.Errorf("the live subscriber got %q, want a patch against its last message", got)
	}
}

func TestViewWithoutDeltasKeepsNoMissedMessage(t *testing.T) {
	t.Parallel()
	const size = 5000
	f := newRedisLoop(t)
	f.pushColored(strings.Repeat("x", size), "red", time.Hour)
	c := f.subscribeWith(Join{Encoding: plain{}, Filter: colorFilter("red"), Resume: true, Check: true})
	f.runJobs()
	f.turn()
	if got, used := f.got[c.fd].Len(), f.memory.Ledger.Total(); got < size || used >= size {
		t.Errorf("the client got %d bytes and uses %d, want a message of %d bytes that is not kept", got, used, size)
	}
}

func TestFilterCountsTowardsTheMemoryLimit(t *testing.T) {
	t.Parallel()
	f, filter := newRedisLoop(t), colorFilter("red")
	f.subscribeWith(Join{Encoding: plain{}, Filter: filter})
	if used, want := f.memory.Ledger.Total(), int64(sizeOfView+filter.Size()); used < want {
		t.Errorf("the subscriber uses %d bytes, want at least %d", used, want)
	}
}
