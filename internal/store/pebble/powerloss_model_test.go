package pebble_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store/pebble"
)

// witness is a model of everything that a machine has acknowledged or emitted, across all its power
// failures. It is also the sink of the machine's hub.
type witness struct {
	t            *testing.T
	keys         []*knownKey
	acknowledged atomic.Int64 // number of acknowledged operations
	highest      atomic.Int64 // highest ID assigned from the clock
	floor        int64        // value of k.highest at the last power failure
	sink         channel.SinkID

	gate sync.RWMutex // write-locked during a power failure
	lost bool         // results are no longer recorded; guarded by gate
}

// knownKey is the model of one key. Its worker performs one operation on it at a time.
type knownKey struct {
	name     string
	number   uint32
	expiring bool // its messages expire
	ahead    bool // its pushes may request specific IDs
	state    keyState
	doing    *act // the operation in progress
	pushes   int  // number of pushes started
	idem     []string
	heard    bool // the key has a subscriber

	mu    sync.Mutex // guards shown
	shown []message.Message
}

// keyState is the expected stored state of a key.
type keyState struct {
	k        *witness
	key      *knownKey
	messages []knownMessage // oldest first
	last     int64          // last stored ID; -1 if unknown
	least    int64          // lower bound for the last stored ID, if that ID is unknown
	seen     int64          // highest ID of an unstored message that a subscriber has received
	groups   map[string]*knownGroup
	tokens   map[[32]byte]time.Duration // lifetime by token hash
	idem     map[string]int64           // message ID by stored idempotency key; 0 if unknown
}

type knownMessage struct {
	payload string
	mid     int64 // 0: not known
	prev    int64 // ID of the previous message, or prevBefore or anyPrev
	until   int64 // earliest expiry in Unix ns; math.MaxInt64 for never
}

const (
	prevBefore = -1 // the ID of the preceding message in the list
	anyPrev    = -2 // not known
)

// pushed describes one push.
type pushed struct {
	payload string
	expire  time.Duration
	until   int64
	trim    message.Trim
	mids    message.Span
	idem    string // idempotency key; "": none
}

type knownGroup struct {
	start        int64
	given, acked map[int64]bool
}

func newKnownGroup(start int64) *knownGroup {
	return &knownGroup{start: start, given: map[int64]bool{}, acked: map[int64]bool{}}
}

func (g *knownGroup) ack(mids []int64) {
	for _, mid := range mids {
		delete(g.given, mid)
		g.acked[mid] = true
	}
}

func newWitness(t *testing.T) *witness {
	k := &witness{t: t}
	for i := range powerWorkers * keysOfWorker {
		key := &knownKey{name: fmt.Sprint("key", i), number: uint32(i), expiring: i%keysOfWorker == 1, ahead: i%keysOfWorker == 2}
		key.state = keyState{k: k, key: key, groups: map[string]*knownGroup{}, tokens: map[[32]byte]time.Duration{}, idem: map[string]int64{}}
		k.keys = append(k.keys, key)
	}
	return k
}

// payload returns a unique payload. Some are long, so that a few fill a memtable.
func (k *knownKey) payload(rng *rand.Rand) string {
	k.pushes++
	return fmt.Sprint(k.name, " ", k.pushes, " ", strings.Repeat("x", rng.IntN(1<<rng.IntN(13))))
}

// repeats returns an idempotency key. It often reuses a recent one, so that pushes interrupted by a
// power failure are retried.
func (k *knownKey) repeats(rng *rand.Rand) string {
	if len(k.idem) > 0 && rng.IntN(3) == 0 {
		return k.idem[len(k.idem)-1-rng.IntN(min(len(k.idem), 20))]
	}
	k.idem = append(k.idem, fmt.Sprint("once ", len(k.idem)))
	return k.idem[len(k.idem)-1]
}

// begin prepares the model for a run on the disk that the last power failure has left.
func (k *witness) begin() {
	k.lost = false
	k.floor = k.highest.Load()
	for _, key := range k.keys {
		key.heard = false
	}
}

// freeze calls the given function while no results are being recorded, and then stops recording.
func (k *witness) freeze(do func()) {
	k.gate.Lock()
	defer k.gate.Unlock()
	do()
	k.lost = true
}

// starts records that the given operation is in progress on key. After the power failure, it
// records nothing and returns false.
func (k *witness) starts(key *knownKey, a *act) bool {
	k.gate.RLock()
	defer k.gate.RUnlock()
	if !k.lost {
		key.doing = a
	}
	return !k.lost
}

// ended applies the result of an operation to the model. After the power failure, it applies
// nothing and returns false.
func (k *witness) ended(key *knownKey, done func(*keyState)) bool {
	k.gate.RLock()
	defer k.gate.RUnlock()
	if k.lost {
		return false
	}
	done(&key.state)
	key.doing = nil
	k.acknowledged.Add(1)
	return true
}

// resolve checks the stored state f and adopts it as the model of key, unless the power has failed.
func (k *witness) resolve(t *testing.T, clock *steppedClock, key *knownKey, f found) {
	k.gate.RLock()
	defer k.gate.RUnlock()
	if !k.lost {
		key.check(t, clock, f)
	}
}

func (k *witness) attach(hub *channel.Hub) { k.sink = hub.Attach(k) }

// listen subscribes to key.
func (k *witness) listen(hub *channel.Hub, key *knownKey) {
	if key.heard {
		return
	}
	key.heard = true
	if _, _, _, err := hub.Subscribe(k.sink, key.name, key.number); err != nil {
		k.t.Errorf("Subscribe(%s): %v", key.name, err)
	}
}

// Post records an emitted message.
func (k *witness) Post(_ *channel.Channel, ref uint32, m *message.Message) {
	if !m.Stored() {
		return // pushLive records unstored messages
	}
	k.gate.RLock()
	defer k.gate.RUnlock()
	if k.lost {
		return
	}
	key := k.keys[ref]
	key.mu.Lock()
	defer key.mu.Unlock()
	key.shown = append(key.shown, *m)
}

func (k *witness) Kick(*channel.Channel, uint32, []uint64, chan<- int) {}
func (k *witness) Tear(*channel.Channel, uint32)                       {}
func (k *witness) Flush()                                              {}
func (k *witness) Admit()                                              {}
func (k *witness) Crowded() bool                                       { return false }

// gave checks and records an ID that was assigned from the clock.
func (s *keyState) gave(mid int64, what string) {
	if least := max(s.seen, s.last); mid <= least {
		s.k.t.Errorf("%s of %s has mid %d, and %d was given before", what, s.key.name, mid, least)
	}
	if s.key.ahead {
		return
	}
	if mid <= s.k.floor {
		s.k.t.Errorf("%s of %s has mid %d, and before the power was lost mids up to %d were given", what, s.key.name, mid, s.k.floor)
	}
	for highest := s.k.highest.Load(); highest < mid && !s.k.highest.CompareAndSwap(highest, mid); highest = s.k.highest.Load() {
	}
}

// push appends p to the model, unless it is a duplicate. A mid of 0 means that the ID is unknown.
func (s *keyState) push(p pushed, mid int64) {
	if p.idem != "" {
		if _, repeats := s.idem[p.idem]; repeats {
			return
		}
		s.idem[p.idem] = mid
	}
	room := powerCap
	if p.trim.Keep > 0 {
		room = min(room, p.trim.Keep)
	}
	s.messages = s.messages[max(0, len(s.messages)-room+1):]
	m := knownMessage{payload: p.payload, mid: mid, prev: s.last, until: p.until}
	if s.last < 0 {
		m.prev = prevBefore
	}
	s.messages = append(s.messages, m)
	if s.least = max(s.least, s.last+1); mid > 0 {
		s.least = 0
	}
	if s.last = mid; mid == 0 {
		s.last = -1
	}
	s.trim(-1, p.trim.MinMid)
}

// repeated reports whether p is a duplicate, and checks that the receipt r agrees.
func (s *keyState) repeated(p pushed, r message.Receipt) bool {
	first, repeats := s.idem[p.idem]
	if repeats != r.Duplicate || repeats && first != 0 && first != r.Mid {
		s.k.t.Errorf("a push to %s with the idempotency key %q, which was stored as %d (%v), is answered with %+v", s.key.name, p.idem, first, repeats, r)
	}
	return repeats
}

// trim removes the oldest messages while there are more than keep or their IDs are below minMid.
func (s *keyState) trim(keep int, minMid int64) {
	for len(s.messages) > 0 && (keep >= 0 && len(s.messages) > keep || s.messages[0].mid != 0 && s.messages[0].mid < minMid) {
		s.messages = s.messages[1:]
	}
}

func (s *keyState) delete(mids ...int64) {
	s.messages = slices.DeleteFunc(slices.Clone(s.messages), func(m knownMessage) bool { return slices.Contains(mids, m.mid) })
}

func (s *keyState) clear() {
	s.messages = nil
	clear(s.groups)
}

func (s *keyState) clone() keyState {
	c := *s
	c.messages = slices.Clone(s.messages)
	c.tokens = maps.Clone(s.tokens)
	c.idem = maps.Clone(s.idem)
	c.groups = map[string]*knownGroup{}
	for name, g := range s.groups {
		c.groups[name] = &knownGroup{g.start, maps.Clone(g.given), maps.Clone(g.acked)}
	}
	return c
}

// candidates returns the possible stored states of the key: the acknowledged state, and that state
// with some or all of the operation in progress applied.
func (key *knownKey) candidates() []keyState {
	all := []keyState{key.state.clone()}
	if key.doing == nil {
		return all
	}
	for _, p := range key.doing.push {
		next := all[len(all)-1].clone()
		next.push(p, 0)
		all = append(all, next)
	}
	if key.doing.may != nil {
		next := all[0].clone()
		key.doing.may(&next)
		all = append(all, next)
	}
	return all
}

// found is the state of a key as read from the store.
type found struct {
	messages []message.Message
	info     message.KeyInfo
	groups   []message.Group
	pending  map[string][]message.Pending
	tokens   map[[32]byte]time.Duration
}

// check compares the stored state with the model, and then updates the model to match.
func (k *witness) check(t *testing.T, clock *steppedClock, s *pebble.Store, hub *channel.Hub) {
	t.Helper()
	for _, key := range k.keys {
		f, err := find(s, hub, key.name)
		if err != nil {
			t.Errorf("read %s: %v", key.name, err)
			return
		}
		key.check(t, clock, f)
	}
	if limit, err := s.MidLimit(context.Background()); err != nil || limit < k.highest.Load() {
		t.Errorf("MidLimit = %d, %v, and mids up to %d were given", limit, err, k.highest.Load())
	}
}

func find(s *pebble.Store, hub *channel.Hub, key string) (f found, err error) {
	ctx := context.Background()
	note := func(e error) { err = errors.Join(err, e) }
	var e error
	f.messages, e = hub.Range(ctx, key, 0, math.MaxInt64, false, 0, 0)
	note(e)
	f.info, e = hub.Info(ctx, key)
	note(e)
	f.groups, e = s.GroupsOf(ctx, key)
	if errors.Is(e, message.ErrNoKey) {
		e = nil
	}
	note(e)
	f.pending = map[string][]message.Pending{}
	for _, g := range f.groups {
		f.pending[g.Name], e = s.PendingRange(ctx, key, g.Name, message.PendingFilter{To: math.MaxInt64, Count: math.MaxInt32})
		note(e)
	}
	f.tokens = map[[32]byte]time.Duration{}
	for i := range byte(5) {
		lifetime, _, there, e := s.Token(ctx, key, [32]byte{i})
		note(e)
		if there {
			f.tokens[[32]byte{i}] = lifetime
		}
	}
	return f, err
}

func (key *knownKey) check(t *testing.T, clock *steppedClock, f found) {
	t.Helper()
	var why []string
	all := key.candidates()
	for i := range all {
		if key.doing != nil && key.doing.push != nil {
			// Try the state with the most pushes first, because expired messages match any state.
			i = len(all) - 1 - i
		}
		c := all[i]
		err := errors.Join(c.accept(&f, clock.highest.Load()), key.wasShown(i))
		if err == nil {
			key.state, key.doing, key.shown = c, nil, nil
			return
		}
		why = append(why, fmt.Sprintf("%d: %v", i, err))
	}
	name := "nothing"
	if key.doing != nil {
		name = key.doing.name
	}
	t.Errorf("%s, with %s under way when the power was lost, has what was not done, or has not what was acknowledged:\n%s", key.name, name, strings.Join(why, "\n"))
}

// wasShown returns an error if any of the pushes in progress, apart from the first n, was emitted.
func (key *knownKey) wasShown(n int) error {
	for _, m := range key.shown {
		if key.doing == nil {
			continue
		}
		for i, p := range key.doing.push {
			if i >= n && p.payload == string(m.Payload) {
				return fmt.Errorf("%d was shown, and is not stored", m.Mid)
			}
		}
	}
	return nil
}

// accept returns an error if f does not match s. Otherwise it fills in the unknown parts of s from
// f. The argument highest is the latest time that the clock has ever shown.
func (s *keyState) accept(f *found, highest int64) error {
	if err := s.acceptMessages(f.messages, highest); err != nil {
		return err
	}
	if !maps.Equal(f.tokens, s.tokens) {
		return fmt.Errorf("the tokens are %v, want %v", f.tokens, s.tokens)
	}
	if s.last >= 0 && f.info.Last != s.last || f.info.Last < s.least {
		return fmt.Errorf("last is %d, want %d, or at least %d", f.info.Last, s.last, s.least)
	}
	if n := len(f.messages); n > 0 && f.info.Last < f.messages[n-1].Mid {
		return fmt.Errorf("last is %d, below the message %d", f.info.Last, f.messages[n-1].Mid)
	}
	if !s.key.expiring && f.info.Stored != len(f.messages) {
		return fmt.Errorf("the record has %d messages, there are %d", f.info.Stored, len(f.messages))
	}
	s.last, s.least = f.info.Last, 0
	return s.acceptGroups(f)
}

func (s *keyState) acceptMessages(got []message.Message, highest int64) error {
	var there []knownMessage
	before := int64(-1) // ID of the preceding message of the model; -1 if it was not found
	for _, m := range s.messages {
		if len(got) == 0 || string(got[0].Payload) != m.payload {
			if m.until > highest {
				return fmt.Errorf("%.20q (%d) is not there; at its place is %s", m.payload, m.mid, first(got))
			}
			if before = -1; m.mid == 0 {
				m.prev = anyPrev
			}
			there = append(there, m) // the message may reappear if the clock is set back
			continue
		}
		if m.mid != 0 && m.mid != got[0].Mid {
			return fmt.Errorf("%.20q was %d, and is %d", m.payload, m.mid, got[0].Mid)
		}
		if m.prev == prevBefore {
			m.prev = before
		}
		if m.prev >= 0 && m.prev != got[0].Prev {
			return fmt.Errorf("%.20q has prev %d, want %d", m.payload, got[0].Prev, m.prev)
		}
		m.mid, m.prev, before = got[0].Mid, got[0].Prev, got[0].Mid
		there = append(there, m)
		got = got[1:]
	}
	if len(got) > 0 {
		return fmt.Errorf("%s is there", first(got))
	}
	s.messages = there
	return nil
}

func first(messages []message.Message) string {
	if len(messages) == 0 {
		return "nothing"
	}
	return fmt.Sprintf("%.20q (%d)", messages[0].Payload, messages[0].Mid)
}

func (s *keyState) acceptGroups(f *found) error {
	if len(f.groups) != len(s.groups) {
		return fmt.Errorf("it has the groups %+v, want %d", f.groups, len(s.groups))
	}
	for _, g := range f.groups {
		known := s.groups[g.Name]
		if known == nil {
			return fmt.Errorf("it has a group %s", g.Name)
		}
		if err := known.accept(s, &g, f); err != nil {
			return fmt.Errorf("group %s: %w", g.Name, err)
		}
	}
	return nil
}

func (known *knownGroup) accept(s *keyState, g *message.Group, f *found) error {
	listed := f.pending[g.Name]
	if g.Pending != len(listed) {
		return fmt.Errorf("%d are pending, listed are %d", g.Pending, len(listed))
	}
	pending := map[int64]bool{}
	for _, p := range listed {
		pending[p.Mid] = true
		switch {
		case known.acked[p.Mid]:
			return fmt.Errorf("%d was acknowledged, and is pending", p.Mid)
		case p.Mid > g.Last:
			return fmt.Errorf("%d is pending, and the group is at %d", p.Mid, g.Last)
		}
	}
	for mid := range known.acked {
		if mid > g.Last {
			return fmt.Errorf("%d was acknowledged, and the group is at %d", mid, g.Last)
		}
	}
	for _, m := range s.messages {
		if !s.key.expiring && m.mid > known.start && m.mid <= g.Last && !known.acked[m.mid] && !pending[m.mid] {
			return fmt.Errorf("%d is stored, not acknowledged and not pending, and the group is at %d", m.mid, g.Last)
		}
	}
	known.given = pending
	return nil
}
