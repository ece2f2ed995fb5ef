package wake

import (
	"cmp"
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A deadline may overtake a campaign, but the wake-ups of one key should keep their order. So the
// leader remembers the deadlines that have moved to the bulk lane or to the backlog. If another
// deadline of such a key overtakes them, the leader handles them together. Their own lane later
// finds their records, and wakes nobody twice. A deadline that the leader does not remember is
// simply overtaken.

const (
	// These limits bound the memory, and the work that one key adds to a page.
	maxMovedKeys, maxMovedOfKey = 500_000, 64
	// rememberMoved is shorter than MinRetention. If another leader has handled a remembered
	// deadline, its record therefore still exists.
	rememberMoved = 10 * time.Minute
)

// keyOrder keeps the deadlines of each key in order across the lanes.
type keyOrder struct {
	seed maphash.Seed

	mu    sync.Mutex
	moved map[uint64][]movedDeadline // by the hash of the key; nil while it is empty
	swept time.Time
	// turns has the keys that are being handled. The channel is closed when the key is free.
	turns map[string]chan struct{}
}

type movedDeadline struct {
	id       int64
	delay    time.Duration
	priority message.Priority
	until    int64 // when it is forgotten, in Unix seconds
}

func newKeyOrder() *keyOrder {
	return &keyOrder{seed: maphash.MakeSeed(), turns: map[string]chan struct{}{}}
}

// remember notes the deadlines of an item that may be overtaken.
func (o *keyOrder) remember(it *store.Item, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now.Sub(o.swept) > rememberMoved {
		maps.DeleteFunc(o.moved, func(_ uint64, all []movedDeadline) bool { return all[len(all)-1].until < now.Unix() })
		o.swept = now
	}
	if o.moved == nil {
		o.moved = map[uint64][]movedDeadline{}
	}
	_, deadlines, _ := decodeDeadlines(it.Value) // readPart reports a malformed item.
	for _, d := range deadlines {
		hash := maphash.String(o.seed, d.Key)
		known := o.moved[hash]
		isKnown := slices.ContainsFunc(known, func(m movedDeadline) bool { return m.id == d.ID })
		if !isKnown && len(o.moved) < maxMovedKeys && len(known) < maxMovedOfKey {
			o.moved[hash] = append(known, movedDeadline{d.ID, d.Delay, priorityOf(it), now.Add(rememberMoved).Unix()})
		}
	}
}

// overtakenBy returns the remembered deadlines whose messages precede the last due one of k.
func (o *keyOrder) overtakenBy(k *dueKey, now time.Time) (found []dueDeadline) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, m := range o.moved[maphash.String(o.seed, k.name)] {
		// An earlier deadline with the normal priority is included only if k has a high priority.
		// Otherwise the deadlines in a backlog would be handled twice.
		isLessUrgent := m.priority.IsBulk() || k.priority == message.High
		if isLessUrgent && m.id < k.deadlines[len(k.deadlines)-1].ID && m.until >= now.Unix() {
			// The value maxMisses prevents a retry if the message is missing. The stored deadline
			// is still queued, and its lane makes those retries.
			d := message.Deadline{Key: k.name, ID: m.id, Delay: m.delay, Priority: m.priority}
			found = append(found, dueDeadline{Deadline: d, misses: maxMisses})
		}
	}
	return found
}

// forget removes the deadlines of k, which have been handled.
func (o *keyOrder) forget(k *dueKey) {
	o.mu.Lock()
	defer o.mu.Unlock()
	hash := maphash.String(o.seed, k.name)
	rest := slices.DeleteFunc(o.moved[hash], func(m movedDeadline) bool { return len(k.between(m.id, m.id)) > 0 })
	if len(rest) > 0 {
		o.moved[hash] = rest
		return
	}
	delete(o.moved, hash)
	if len(o.moved) == 0 {
		o.moved = nil // A map never shrinks.
	}
}

// awaitTurn waits until no other lane handles any of the keys. The caller must then call end.
func (o *keyOrder) awaitTurn(keys []*dueKey) (end func()) {
	done := make(chan struct{})
	var earlier []chan struct{}
	o.mu.Lock()
	for _, k := range keys {
		if turn := o.turns[k.name]; turn != nil {
			earlier = append(earlier, turn)
		}
		o.turns[k.name] = done
	}
	o.mu.Unlock()
	for _, turn := range earlier {
		<-turn
	}
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		maps.DeleteFunc(o.turns, func(_ string, turn chan struct{}) bool { return turn == done })
		close(done)
	}
}

// handleInOrder calls handleGroup for the due deadlines of keys and for those that they overtake.
func (s *Service) handleInOrder(ctx context.Context, keys []*dueKey, isInBulkLane bool) error {
	defer s.order.awaitTurn(keys)()
	own := make([][]dueDeadline, len(keys))
	for i, k := range keys {
		own[i] = k.deadlines
		if overtaken := s.order.overtakenBy(k, s.cfg.Now()); len(overtaken) > 0 && !isInBulkLane {
			k.deadlines = sortDeadlines(append(overtaken, k.deadlines...))
		}
	}
	if err := s.handleGroup(ctx, keys, isInBulkLane); err != nil {
		return err
	}
	for i, k := range keys {
		if k.isLarge { // Two lanes must not read all members for the same deadline.
			k.deadlines = own[i]
		}
		if k.err == nil {
			s.order.forget(k)
		}
	}
	return nil
}

// between returns the deadlines of k for the messages with first <= ID <= last.
func (k *dueKey) between(first, last int64) []dueDeadline {
	compare := func(d dueDeadline, id int64) int { return cmp.Compare(d.ID, id) }
	from, _ := slices.BinarySearchFunc(k.deadlines, first, compare)
	count, _ := slices.BinarySearchFunc(k.deadlines[from:], last+1, compare)
	return k.deadlines[from : from+count]
}

// priorityOf returns the highest priority of the due deadlines that r covers.
func (k *dueKey) priorityOf(r *Record) message.Priority {
	priority := message.Low
	for _, d := range k.between(r.deadlineID(), max(r.Last, r.Message)) {
		priority = max(priority, d.Priority)
	}
	return priority
}
