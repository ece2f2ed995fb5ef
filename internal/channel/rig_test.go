package channel

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Many decisions of the hub matter only if two events meet in one order, which a test of the public
// API seldom brings about. So the files named rules_*_test.go state these decisions as tables. Each
// row puts the channel of one key into a state, takes one step, and checks what follows. The hub
// does not run meanwhile, so nothing happens besides that step.

// A rule is one row of such a table.
type rule struct {
	name  string
	given setup
	when  action
	then  []expectation
}

type (
	option      func(*rig)              // changes the state before the step
	action      func(*rig) (any, error) // takes the step
	expectation func(*rig)              // checks one consequence
)

// checkRules checks each rule with a new hub. An action must succeed unless the rule says otherwise.
func checkRules(t *testing.T, rules []rule) {
	t.Helper()
	for _, rule := range rules {
		t.Run(rule.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, rule.given)
				r.result, r.err = rule.when(r)
				synctest.Wait()

				for _, check := range rule.then {
					check(r)
				}
				if !errors.Is(r.err, r.wantErr) {
					t.Errorf("the error is %v, want %v", r.err, r.wantErr)
				}
			})
		})
	}
}

// The clock of a rig stands ten seconds after 1970, so that small numbers are IDs of recent
// messages.
const (
	second = int64(time.Second / message.IDTick)
	nowID  = 10 * second
)

// theKey is the key whose channel the rules are about.
const theKey = "k"

// A nodeKind says which store a hub has, and who else uses that store.
type nodeKind int

const (
	local       nodeKind = iota // a store of its own
	single                      // a shared store, but no cluster
	overlapping                 // like single, while another process uses the store
	keyOwner                    // a cluster, in which this node owns all keys
	nonOwner                    // a cluster, in which another node owns all keys
)

type setup struct {
	node    nodeKind
	channel snapshot
	options []option
}

func given(node nodeKind, channel snapshot, options ...option) setup {
	return setup{node, channel, options}
}

func is(s state, highWater, lastStored int64) snapshot { return snapshot{highWater, lastStored, s} }

// These are the usual states, in which the last emitted message has the ID 20.
func cold() snapshot     { return is(0, 20, 0) }
func leading() snapshot  { return is(loaded, 20, 20) }
func relaying() snapshot { return is(loaded|relayed|positioned, 20, 20) }

// plus returns s with further state bits.
func (s snapshot) plus(bits state) snapshot { return is(s.state|bits, s.highWater, s.lastStored) }

// A rig is a hub with one channel, a scripted store and a recording sink.
type rig struct {
	t     *testing.T
	ctx   context.Context
	h     *Hub
	at    location
	c     *Channel
	store *scriptedStore
	sink  *recordingSink

	now        int64          // the time, as an ID
	firstLimit int64          // the ID limit that Open has saved
	pushes     []*pendingPush // all pushes that the rule has queued or started
	removed    [][]int64      // the IDs of each call of Features.OnRemove
	log        bytes.Buffer

	result       any
	err, wantErr error
}

func newRig(t *testing.T, s setup) *rig {
	r := &rig{t: t, ctx: t.Context(), now: nowID, sink: new(recordingSink)}
	now := func() time.Time { return message.IDTime(r.now) }
	r.store = newScriptedStore(now)
	cfg := Config{Store: r.store, Node: "n", Now: now, Log: slog.New(slog.NewTextHandler(&r.log, nil))}
	if s.node != local {
		cfg.Store = r.store.shared()
	}
	if s.node >= keyOwner {
		cfg.Owns = func(string) bool { return s.node == keyOwner }
	}

	var err error
	if r.h, err = Open(r.ctx, cfg); err != nil {
		t.Fatal(err)
	}
	r.firstLimit = r.h.clock.limit.Load()
	r.h.Attach(r.sink)
	r.h.WatchOverlap(func() bool { return s.node == overlapping })
	r.h.features.OnRemove = func(_ string, ids ...int64) { r.removed = append(r.removed, ids) }
	if s.node >= keyOwner {
		r.must(r.h.clock.leaveEpoch(r.ctx, 0))
		r.h.clock.lowerBound.Store(0) // New IDs are then the current time, as on other nodes.
	}

	r.at = r.h.table.lockOpen(theKey)
	r.at.bucket.mu.Unlock()
	r.c = r.at.channel
	r.c.state, r.c.highWater, r.c.lastStored = s.channel.state, s.channel.highWater, s.channel.lastStored
	for _, change := range s.options {
		change(r)
	}
	r.store.calls = nil
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) time() time.Time { return message.IDTime(r.now) }

// equal reports a difference between got and want, which are the subject "what".
func (r *rig) equal(what string, got, want any) {
	r.t.Helper()
	everyField := cmp.Exporter(func(reflect.Type) bool { return true })
	if diff := cmp.Diff(want, got, everyField, cmpopts.EquateEmpty(), cmpopts.EquateErrors()); diff != "" {
		r.t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// recordingSink is the sink with the ID 0.
type recordingSink struct {
	posted, postedToPattern []*message.Message
	gaps, wakeUps           int
	isFull                  bool
}

func (s *recordingSink) Post(c *Channel, _ uint32, m *message.Message) {
	if c.IsPattern() {
		s.postedToPattern = append(s.postedToPattern, m)
	} else {
		s.posted = append(s.posted, m)
	}
}

func (s *recordingSink) Kick(_ *Channel, _ uint32, _ []uint64, closed chan<- int) { closed <- 1 }
func (s *recordingSink) DisconnectForGap(*Channel, uint32)                        { s.gaps++ }
func (s *recordingSink) WakeReads(*Channel, uint32, int64)                        { s.wakeUps++ }
func (s *recordingSink) IsFull() bool                                             { return s.isFull }
func (s *recordingSink) Flush()                                                   {}
func (s *recordingSink) AwaitRoom()                                               {}

// Pushes and messages

func storedPush() message.Push {
	return message.Push{Key: theKey, Payload: []byte("x"), Expire: time.Minute}
}

func unstoredPush() message.Push { return message.Push{Key: theKey, Payload: []byte("x")} }

// changed returns a stored push that f has changed.
func changed(f func(*message.Push)) message.Push {
	p := storedPush()
	f(&p)
	return p
}

func pushWith(meta *message.Meta) message.Push {
	return changed(func(p *message.Push) { p.Meta = meta })
}

// pushWithID asks for exactly this ID.
func pushWithID(id int64) message.Push {
	return changed(func(p *message.Push) { p.IDs = message.IDRange{First: id, Last: id} })
}

func editOf(first int64) message.Push {
	return pushWith(&message.Meta{First: first, Expires: 99_000, KeepsTags: true})
}

func streamMeta(kind message.StreamKind, before int64) *message.Meta {
	return &message.Meta{Stream: message.StreamMark{Kind: kind, Before: before}}
}

// streamPush continues a stream after the message with the given ID.
func streamPush(after int64) message.Push {
	return changed(func(p *message.Push) { p.Meta, p.After = streamMeta(message.StreamNext, after), after })
}

func storedMessage(id, prev int64) *message.Message {
	return &message.Message{Key: theKey, ID: id, Prev: prev, Payload: []byte("x"), Expires: message.Never}
}

func unstoredMessage(id, prev int64) *message.Message {
	return &message.Message{Key: theKey, ID: id, Prev: prev, Payload: []byte("x")}
}

func idsOf(messages []message.Message) (ids []int64) {
	for _, m := range messages {
		ids = append(ids, m.ID)
	}
	return ids
}

// Options

func noChannel(r *rig)  { r.at.bucket.remove(r.at.hash, r.c) }
func subscriber(r *rig) { r.c.addListener(0, 1) }

func blockingRead(r *rig) {
	r.c.addListener(0, 1)
	r.c.ensureExtra().blockingReads++
}

func patternSubscriber(r *rig) {
	_, _, err := r.h.SubscribePattern(0, "*", 2)
	r.must(err)
}

// queued puts pushes into the channel's queue, and marks the channel as scheduled.
func queued(pushes ...message.Push) option {
	return func(r *rig) {
		c := newCall(r.h, len(pushes), 0, nil)
		for i := range pushes {
			p := &c.pending[i]
			*p = pendingPush{call: c, push: &pushes[i], result: &c.results[i], arrived: r.time(), replaces: pushes[i].Meta.IsVersion()}
			r.pushes = append(r.pushes, p)
			r.c.ensureExtra().queue = append(r.c.ensureExtra().queue, p)
		}
		r.c.state |= scheduled
	}
}

// lastAttempt means that the queued pushes may not be requeued any more.
func lastAttempt(r *rig) {
	for _, p := range r.pushes {
		p.requeues = maxRequeues
	}
}

func held(m *message.Message) option { return func(r *rig) { r.c.holdBack(m) } }
func unknownAppend(id int64) option  { return func(r *rig) { r.c.markUnknown(id) } }
func later(ids int64) option         { return func(r *rig) { r.now += ids } }
func retryPending(r *rig)            { r.c.ensureExtra().isRetryPending = true }
func instant(r *rig)                 { r.h.cfg.Instant = true }
func hangingAppend(r *rig)           { r.h.appender.abandoned.Add(1) }
func renewalFailed(r *rig)           { r.h.clock.renewalFailed.Store(true) }
func changingEpoch(r *rig)           { r.h.clock.epoch.owner.Store(&store.Owner{Name: "n"}) }

func stopping(r *rig) {
	r.h.loader.queue.close()
	r.h.appender.queue.close()
}

// outOfIDs means that the key's bucket has assigned all IDs up to the ID limit.
func outOfIDs(r *rig) {
	r.h.clock.limit.Store(nowID)
	r.at.bucket.lastID = nowID
}

// Actions

// do makes an action of a step without a result.
func do(f func(*rig)) action {
	return func(r *rig) (any, error) {
		f(r)
		return nil, nil
	}
}

// try makes an action of a step that can fail.
func try(f func(*rig) error) action { return func(r *rig) (any, error) { return nil, f(r) } }

// ask makes an action of a step that cannot fail.
func ask[T any](f func(*rig) T) action { return func(r *rig) (any, error) { return f(r), nil } }

// Expectations

func then(all ...expectation) []expectation { return all }

// gets expects that f returns want after the step.
func gets[T any](what string, f func(*rig) T, want T) expectation {
	return func(r *rig) { r.equal(what, f(r), want) }
}

func returns(want any) expectation    { return func(r *rig) { r.equal("the result", r.result, want) } }
func returnsID(id int64) expectation  { return returns(id) }
func failsWith(err error) expectation { return func(r *rig) { r.wantErr = err } }

func endsAs(want snapshot) expectation {
	return func(r *rig) { r.equal("the channel", snapshot{r.c.highWater, r.c.lastStored, r.c.state}, want) }
}

func highWaterIs(id int64) expectation {
	return func(r *rig) { r.equal("the high-water mark", r.c.highWater, id) }
}

func hasBits(bits state) expectation {
	return func(r *rig) { r.equal("the state bits that must be set", r.c.state&bits, bits) }
}

func lacksBits(bits state) expectation {
	return func(r *rig) { r.equal("the state bits that must be clear", r.c.state&bits, state(0)) }
}

func isRemoved(r *rig) {
	r.equal("the key has a channel", r.at.bucket.find(r.at.hash, theKey) != nil, false)
}

// postedIDs reads the messages only after the step, as an event loop does.
func postedIDs(posted []*message.Message) (ids []int64) {
	for _, m := range posted {
		ids = append(ids, m.ID)
	}
	return ids
}

func posts(ids ...int64) expectation {
	return func(r *rig) { r.equal("the posted IDs", postedIDs(r.sink.posted), ids) }
}

func postsToPattern(ids ...int64) expectation {
	return func(r *rig) { r.equal("the IDs posted to the pattern", postedIDs(r.sink.postedToPattern), ids) }
}

func holdsBack(ids ...int64) expectation {
	return func(r *rig) { r.equal("the held IDs", postedIDs(r.c.ensureExtra().held), ids) }
}

func disconnects(r *rig)      { r.equal("the subscribers are disconnected", r.sink.gaps > 0, true) }
func keepsSubscribers(r *rig) { r.equal("the disconnects", r.sink.gaps, 0) }

// calls expects exactly these calls of the store and the features.
func calls(methods ...string) expectation {
	return func(r *rig) { r.equal("the calls", r.store.calls, methods) }
}

// errWaiting stands for a push that has no result yet.
var errWaiting = errors.New("the push is waiting")

// answers expects an outcome for each push. nil means that the push is acknowledged.
func answers(want ...error) expectation {
	return func(r *rig) {
		r.equal("the number of pushes", len(r.pushes), len(want))
		for i, p := range r.pushes {
			got := p.result.Err
			if got == nil && p.result.ID == 0 {
				got = errWaiting
			}
			if !errors.Is(got, want[i]) {
				r.t.Errorf("push %d has the outcome %v, want %v", i, got, want[i])
			}
		}
	}
}

// These expectations say in which queue the channel waits after the step.
func toLoader(r *rig)   { r.expectQueued(1, 0) }
func toAppender(r *rig) { r.expectQueued(0, 1) }
func toNobody(r *rig)   { r.expectQueued(0, 0) }

func (r *rig) expectQueued(forLoader, forAppender int) {
	r.equal("the channels that wait for a loader", len(r.h.loader.queue.queue), forLoader)
	r.equal("the channels that wait for an appender", len(r.h.appender.queue.queue), forAppender)
}
