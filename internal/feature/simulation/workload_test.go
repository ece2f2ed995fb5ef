package simulation_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"gopush/internal/feature/positions"
	"gopush/internal/feature/users"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

var (
	rooms = []string{"room:1", "room:2"}
	// Each member has a position and a Web Push subscription in each room.
	members = []string{"ann", "bob", "eve", "joe"}
	// The regulars come and go all the time. A name that begins with "key:" is a key.
	regulars = []string{"user:1", "user:2", "key:1"}
)

// registerMembers gives each member a position and a Web Push subscription in each room.
func (w *world) registerMembers() {
	var wg sync.WaitGroup
	for _, room := range rooms {
		for _, user := range members {
			wg.Go(func() {
				err := w.process(nodeNames[0]).serve(func(ctx context.Context) error { return w.process(nodeNames[0]).register(ctx, room, user) })
				if err != nil {
					w.t.Errorf("register %s in %s: %v", user, room, err)
				}
			})
		}
	}
	wg.Wait()
}

// runWorkload acts as the clients and the backend during busyTime.
func (w *world) runWorkload() {
	var wg sync.WaitGroup
	wg.Go(func() { w.repeat("visit", 500*time.Millisecond, w.visit) })
	wg.Go(func() { w.repeat("push", 700*time.Millisecond, w.push) })
	wg.Go(func() { w.repeat("acknowledge", 600*time.Millisecond, w.acknowledge) })
	wg.Go(func() { w.repeat("delete", 3*time.Second, w.deleteMessage) })
	wg.Go(func() { w.repeat("remind", time.Second, w.remind) })
	wg.Go(func() { w.repeat("stream", 3*time.Second, w.abandonStream) })
	wg.Go(func() { w.remove(w.newRandom("remove")) })
	wg.Wait()
}

// visit connects a user or occupies a key on one node. Most visits end after a while.
func (w *world) visit(r *rand.Rand) {
	v := &visit{name: pick(r, regulars), p: w.process(pick(r, nodeNames))}
	if r.IntN(2) == 0 {
		v.name = fmt.Sprintf("%s:%08x", pick(r, []string{"user", "key"}), r.Uint32())
	}
	if v.p == nil || !v.begin() || r.IntN(8) == 0 {
		return
	}
	time.Sleep(upTo(r, 2*grace))
	v.end()
}

// These are the payloads of the messages that must not affect the notifications of their
// neighbours.
const (
	shortLived = `"expires soon after its deadline"`
	silent     = `"wakes nobody"`
)

// push pushes a message to a room, on a node that believes that it owns the room. A push that fails
// is not repeated, but its message may have been stored.
func (w *world) push(r *rand.Rand) {
	push := message.Push{Key: pick(r, rooms), Expire: time.Hour}
	push.Payload = []byte(`"from the backend"`)
	if r.IntN(3) == 0 {
		sender := pick(r, members)
		push.Payload, push.Meta = fmt.Appendf(nil, `"from %s"`, sender), &message.Meta{Sender: &message.Sender{User: sender}}
	}
	switch r.IntN(8) {
	case 0, 1:
		push.Payload, push.Expire = []byte(shortLived), wakeAfter+time.Millisecond+upTo(r, time.Second)
	case 2:
		push.Payload, push.WakeAfter = []byte(silent), message.NoWake
	}
	entry := w.process(pick(r, nodeNames))
	if entry == nil {
		return
	}
	owner := w.process(entry.nodes.Leader(push.Key))
	if owner == nil || !owner.nodes.Leads(push.Key) {
		return
	}
	began := time.Now()
	_ = owner.serve(func(ctx context.Context) error {
		result := owner.hub.Publish(ctx, []message.Push{push})[0]
		if result.Err == nil {
			w.locked(func() { w.history.pushes = append(w.history.pushes, pushed{messageName{push.Key, result.ID}, began}) })
		}
		return result.Err
	})
}

// pickMessage returns one of the latest messages, or false if there is none.
func (w *world) pickMessage(r *rand.Rand) (messageName, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	latest := w.history.messages[max(0, len(w.history.messages)-3):]
	if len(latest) == 0 {
		return messageName{}, false
	}
	m := pick(r, latest)
	return messageName{m.Key, m.ID}, true
}

// acknowledge lets a member acknowledge a message, with a request or with a pong.
func (w *world) acknowledge(r *rand.Rand) {
	user, p, isPong := pick(r, members), w.process(pick(r, nodeNames)), r.IntN(2) == 0
	m, ok := w.pickMessage(r)
	ack := &acknowledgement{messageName: m, user: user}
	w.locked(func() {
		ok = ok && p != nil && !w.history.removal.concerns(user, m.key)
		if ok {
			w.history.acks = append(w.history.acks, ack)
		}
	})
	if !ok {
		return
	}
	holder := message.Holder{User: user, Device: "phone"}
	err := p.serve(func(ctx context.Context) (err error) {
		if isPong {
			p.positions.Confirm(m.key, holder, m.id)
		} else {
			_, err = p.positions.Acknowledge(ctx, positions.Ack{Grant: grant.OnBehalfOf(holder.User, m.key, p.removals), Holder: holder, ID: m.id})
		}
		return err
	})
	w.logf("%s acknowledges %v on %s (pong: %v): %v", user, m, p.name, isPong, err)
	if err == nil && !isPong {
		w.locked(func() { ack.confirmed = time.Now() })
	}
}

func (w *world) deleteMessage(r *rand.Rand) {
	time.Sleep(upTo(r, 2*wakeAfter))
	p := w.process(pick(r, nodeNames))
	if m, ok := w.pickMessage(r); ok {
		_ = p.serve(func(ctx context.Context) error {
			_, err := p.hub.Delete(ctx, m.key, m.id)
			return err
		})
	}
}

// remove removes one member from a room, or bans or erases the member. As the manual tells a
// backend, it repeats the request until that succeeds without missing nodes.
func (w *world) remove(r *rand.Rand) {
	time.Sleep(upTo(r, busyTime*3/4))
	rm := removal{user: pick(r, members), kind: pick(r, []string{"remove", "ban", "erase"})}
	if rm.kind == "remove" {
		rm.key = pick(r, rooms)
	}
	w.locked(func() { w.history.removal = rm })
	for end := time.Now().Add(recoveryTime); time.Now().Before(end); time.Sleep(upTo(r, time.Second)) {
		p := w.process(pick(r, nodeNames))
		err := p.serve(func(ctx context.Context) error { return p.remove(ctx, rm) })
		w.logf("%s %s %s: %v", rm.kind, rm.user, rm.key, err)
		if err == nil {
			w.locked(func() { w.history.removal.completed = time.Now() })
			return
		}
	}
	w.t.Errorf("seed %d: the request to %s %s keeps failing", w.seed, rm.kind, rm.user)
}

func (p *process) remove(ctx context.Context, rm removal) (err error) {
	var (
		removed positions.Removed
		erased  users.Erased
	)
	switch rm.kind {
	case "remove":
		removed, err = p.positions.Remove(ctx, rm.key, rm.user)
	case "ban":
		erased.Closed, err = p.users.Revoke(ctx, rm.user)
	default:
		erased.Missing, err = p.erase(ctx, rm.user)
	}
	if missing := slices.Concat(removed.Missing, erased.Missing); err == nil && len(missing) > 0 {
		return message.MissingNodes(missing)
	}
	return err
}
