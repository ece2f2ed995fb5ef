package pebble_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store/pebble"
)

// worker performs operations on its own keys, one at a time.
type worker struct {
	t     *testing.T
	rng   *rand.Rand
	keys  []*keyModel
	model *machineModel
	clock *steppedClock
	store *pebble.Store
	hub   *channel.Hub

	failing bool // disk operations fail for a while during this run
}

// operation is an operation on a key. Its do function performs the operation, and returns a
// function that applies the acknowledged result to the model.
type operation struct {
	name           string
	push           []pushModel     // the pushes, in order
	possibleEffect func(*keyState) // the possible effect if the outcome is unknown; nil for pushes

	unknown []pushModel // the pushes with an unknown outcome; set when the result of do is applied
	do      func() (func(*keyState), error)
}

func (w *worker) run(lost <-chan struct{}, rounds int) {
	for range rounds {
		select {
		case <-lost:
			return
		default:
		}
		k := w.keys[w.rng.IntN(len(w.keys))]
		a := w.choose(k)
		if a == nil || !w.model.beginOperation(k, a) {
			continue
		}
		done, err := a.do()
		if !w.model.endOperation(k, done) {
			return // the power failed during the operation
		}
		switch {
		case err == nil:
		case w.failing && (errors.Is(err, message.ErrUnavailable) || errors.Is(err, message.ErrUnknown)):
			w.resolveFailure(k, a, err, lost)
		default:
			w.t.Errorf("%s of %s: %v", a.name, k.name, err)
			return
		}
	}
}

// resolveFailure waits until the store has recovered, and then determines the outcome of the given
// failed operation.
func (w *worker) resolveFailure(k *keyModel, a *operation, cause error, lost <-chan struct{}) {
	if a.push != nil && len(a.unknown) > 0 || a.push == nil && errors.Is(cause, message.ErrUnknown) {
		w.model.beginOperation(k, &operation{name: a.name, push: a.unknown, possibleEffect: a.possibleEffect})
	}
	for {
		select {
		case <-lost:
			return
		case <-time.After(time.Millisecond):
		}
		if w.store.Healthy() != nil {
			continue
		}
		f, err := readStoredState(w.store, w.hub, k.name)
		if err == nil {
			w.model.resolve(w.t, w.clock, k, f)
			return
		}
	}
}

// choose returns a random next operation for k.
func (w *worker) choose(k *keyModel) *operation {
	if k.expiring && len(k.state.messages) > powerMaxStored-maxBurst {
		// The key is near MaxStoredPerKey, and the model cannot predict which expiring messages the
		// store would drop. So empty the key.
		return w.deleteAll(k)
	}
	switch n := w.rng.IntN(100); {
	case n < 55:
		return w.push(k)
	case n < 62:
		return w.pushUnstored(k)
	case n < 68:
		return w.delete(k)
	case n < 72:
		return w.trim(k)
	case n < 74:
		return w.deleteAll(k)
	case n < 78:
		return w.group(k)
	case n < 94 && w.failing:
		// Push instead of using a group, because the model cannot track deliveries after a disk
		// error.
		return w.push(k)
	case n < 86:
		return w.read(k)
	case n < 94:
		return w.ack(k)
	case n < 97:
		return w.token(k)
	case n < 98:
		w.clock.move(time.Duration(w.rng.Int64N(int64(maxClockStep))) - maxClockStep/10)
	default:
		w.model.subscribe(w.hub, k)
	}
	return nil
}

const (
	maxBurst = 5 // maximum number of messages in one call of Publish
	// maxClockStep is the width of the range of clock jumps while the store is open. A tenth of
	// that range is jumps backward.
	maxClockStep    = 100 * time.Millisecond
	maxClockSetback = time.Second // limit for the total backward jump during one push
)

// push pushes some messages at once.
func (w *worker) push(k *keyModel) *operation {
	a := &operation{name: "push"}
	pushes := make([]message.Push, 1+w.rng.IntN(maxBurst))
	for i := range pushes {
		p := pushModel{payload: k.payload(w.rng), expire: math.MaxInt64, minExpiry: math.MaxInt64}
		switch {
		case k.expiring:
			p.expire = time.Duration(1+w.rng.IntN(3)) * []time.Duration{time.Second, time.Minute, time.Hour}[w.rng.IntN(3)]
			p.minExpiry = w.clock.at.Load() + int64(p.expire-maxClockSetback)
		case w.rng.IntN(10) == 0:
			p.trim.Keep = 1 + w.rng.IntN(powerMaxStored)
		case w.rng.IntN(10) == 0 && len(k.state.messages) > 0:
			p.trim.MinID = k.state.messages[w.rng.IntN(len(k.state.messages))].id
		}
		if k.choosesIDs && w.rng.IntN(10) == 0 {
			p.ids = message.IDRange{First: message.IDAt(w.clock.now().Add(time.Duration(w.rng.Int64N(int64(30 * time.Minute))))), Last: 1 << 62}
		}
		if !k.expiring && w.rng.IntN(4) == 0 {
			p.idem = k.nextIdemKey(w.rng)
		}
		a.push = append(a.push, p)
		pushes[i] = message.Push{Key: k.name, Payload: []byte(p.payload), Expire: p.expire, Trim: p.trim, IDs: p.ids, IdemKey: []byte(p.idem)}
	}
	a.do = func() (func(*keyState), error) {
		results := w.hub.Publish(context.Background(), pushes)
		return func(s *keyState) {
			for i, r := range results {
				if errors.Is(r.Err, message.ErrUnknown) {
					a.unknown = append(a.unknown, a.push[i])
				}
				if r.Err != nil || s.checkDuplicate(a.push[i], r) {
					continue
				}
				if pushes[i].IDs == (message.IDRange{}) {
					s.checkAssignedID(r.ID, "a message")
				}
				s.push(a.push[i], r.ID)
			}
		}, firstUnexpectedError(results)
	}
	return a
}

// firstUnexpectedError returns the first unexpected error in results.
func firstUnexpectedError(results []message.Result) error {
	for _, r := range results {
		if r.Err != nil && !errors.Is(r.Err, message.ErrIDAhead) && !errors.Is(r.Err, message.ErrSkipped) {
			return r.Err
		}
	}
	return nil
}

func (w *worker) pushUnstored(k *keyModel) *operation {
	a := &operation{name: "unstored push", possibleEffect: func(*keyState) {}}
	a.do = func() (func(*keyState), error) {
		r := w.hub.Publish(context.Background(), []message.Push{{Key: k.name, Payload: []byte("unstored")}})[0]
		return func(s *keyState) {
			if r.Err == nil && r.Subscribers > 0 {
				s.checkAssignedID(r.ID, "an unstored message")
				s.lastUnstored = r.ID
			}
		}, r.Err
	}
	return a
}

// simpleOperation returns an operation that calls the function do. If that call succeeds, the
// function "effect" is applied to the model.
func simpleOperation(name string, effect func(*keyState), do func() error) *operation {
	return &operation{name: name, possibleEffect: effect, do: func() (func(*keyState), error) {
		err := do()
		if err != nil {
			return func(*keyState) {}, err
		}
		return effect, nil
	}}
}

func (w *worker) delete(k *keyModel) *operation {
	var ids []int64
	for _, m := range k.state.messages {
		if m.id != 0 && w.rng.IntN(4) == 0 {
			ids = append(ids, m.id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return simpleOperation("delete", func(s *keyState) { s.delete(ids...) }, func() error {
		_, err := w.hub.Delete(context.Background(), k.name, ids...)
		return err
	})
}

func (w *worker) deleteAll(k *keyModel) *operation {
	return simpleOperation("delete whole", (*keyState).clear, func() error {
		_, err := w.hub.Delete(context.Background(), k.name)
		return err
	})
}

func (w *worker) trim(k *keyModel) *operation {
	keep, minID := -1, int64(0)
	switch {
	case len(k.state.messages) == 0 || k.expiring:
		return nil
	case w.rng.IntN(2) == 0:
		keep = w.rng.IntN(powerMaxStored)
	default:
		minID = k.state.messages[w.rng.IntN(len(k.state.messages))].id
	}
	return simpleOperation("trim", func(s *keyState) { s.trim(keep, minID) }, func() error {
		_, err := w.hub.Trim(context.Background(), k.name, keep, minID)
		return err
	})
}

// group creates or destroys a consumer group.
func (w *worker) group(k *keyModel) *operation {
	name := fmt.Sprint("g", w.rng.IntN(2))
	if k.state.groups[name] != nil && w.rng.IntN(3) == 0 {
		return simpleOperation("destroy group", func(s *keyState) { delete(s.groups, name) }, func() error {
			_, err := w.store.DestroyGroup(context.Background(), k.name, name)
			return err
		})
	}
	if k.state.groups[name] != nil {
		return nil
	}
	from := int64(0)
	if w.rng.IntN(2) == 0 {
		from = k.state.last
	}
	return simpleOperation("create group", func(s *keyState) { s.groups[name] = newGroupModel(from) }, func() error {
		return w.store.CreateGroup(context.Background(), k.name, name, from, true)
	})
}

// read reads new messages through a consumer group. A crash may undo the delivery.
func (w *worker) read(k *keyModel) *operation {
	name := w.someGroup(k)
	if name == "" {
		return nil
	}
	consumer, count := fmt.Sprint("c", w.rng.IntN(2)), 1+w.rng.IntN(8)
	return &operation{name: "read group", possibleEffect: func(*keyState) {}, do: func() (func(*keyState), error) {
		got, err := w.store.ReadGroup(context.Background(), message.GroupRead{Key: k.name, Group: name, Consumer: consumer, Count: count})
		return func(s *keyState) {
			g := s.groups[name]
			for _, m := range got {
				if g.acked[m.ID] {
					w.t.Errorf("group %s of %s got %d again after acknowledging it", name, k.name, m.ID)
				}
				g.delivered[m.ID] = true
			}
		}, err
	}}
}

// ack acknowledges some of the messages delivered to a consumer group.
func (w *worker) ack(k *keyModel) *operation {
	name := w.someGroup(k)
	if name == "" {
		return nil
	}
	var ids []int64
	for id := range k.state.groups[name].delivered {
		if len(ids) < 6 {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return simpleOperation("acknowledge", func(s *keyState) { s.groups[name].ack(ids) }, func() error {
		_, err := w.store.Ack(context.Background(), k.name, name, ids...)
		return err
	})
}

func (w *worker) someGroup(k *keyModel) string {
	for name := range k.state.groups {
		return name
	}
	return ""
}

func (w *worker) token(k *keyModel) *operation {
	hash := [32]byte{byte(w.rng.IntN(5))}
	switch w.rng.IntN(4) {
	case 0:
		return simpleOperation("delete tokens", func(s *keyState) { clear(s.tokens) }, func() error {
			_, err := w.store.DeleteTokens(context.Background(), k.name)
			return err
		})
	case 1:
		return simpleOperation("delete token", func(s *keyState) { delete(s.tokens, hash) }, func() error {
			_, err := w.store.DeleteTokens(context.Background(), k.name, hash)
			return err
		})
	}
	lifetime := time.Hour + time.Duration(w.rng.Int64N(int64(time.Hour)))
	return simpleOperation("put token", func(s *keyState) { s.tokens[hash] = lifetime }, func() error {
		return w.store.PutToken(context.Background(), k.name, hash, lifetime, message.Never)
	})
}
