package quota

import (
	"hash/maphash"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/message"
)

// A publish takes two steps:
//
//  1. admit decides. It checks the client's rates, the free space, and the client's share of that
//     space. It counts an accepted message against the rates and the free space.
//  2. chargePublish tells the ledger what the message adds to the store. Later checks of the share
//     rely on that.
//
// Even an unstored message takes space in a shared store: the claim, with which a node registers as
// the owner of the key.

// Publish is a message that a client wants to publish.
type Publish struct {
	User    string       // empty for an anonymous client
	Address fair.Address // where the connection comes from
	Key     string
	Bytes   int           // size of the payload, the sender and the tags
	Expire  time.Duration // how long the message is stored; 0 means unstored
}

func (p *Publish) owner() Owner { return Owner{User: p.User, Address: p.Address}.canonical() }

func (p *Publish) isStored() bool { return p.Expire > 0 }

// Admit charges p to its client and returns nil, or returns one of the errors of this package. A
// refused publish costs the client nothing. Admit does not block and does not ask the store.
func (l *Limiter) Admit(p Publish) error {
	limits := l.cfg.Limits()
	err := l.admit(p, limits)
	if err != nil {
		l.counters[err].Inc()
		l.cfg.Log.Debug("client publish refused", "user", p.User, "peer", p.Address, "key", p.Key, "bytes", p.Bytes, "err", err)
		return err
	}
	l.accepted.Inc()
	l.chargePublish(&p, limits.Namespaces.For(p.Key).WakeAfter)
	return nil
}

// admit checks the rates and then the space for p. If both allow p, it counts p against them.
func (l *Limiter) admit(p Publish, nodeLimits Limits) error {
	id, limits := l.applyNamespace(p, nodeLimits)
	cost := p.Bytes + len(p.Key) + messageOverhead

	l.mu.Lock()
	defer l.mu.Unlock()
	if hasRates := limits.Rate > 0 || limits.Bytes > 0; !hasRates {
		return l.useSpaceLocked(&p, int64(cost), limits)
	}

	withoutMessage := l.clients.get(id).drained(time.Since(l.started), limits)
	withMessage, err := withoutMessage.add(cost, limits)
	if err == nil {
		err = l.useSpaceLocked(&p, int64(cost), limits)
	}
	if err != nil {
		// The message costs nothing, but a client that keeps trying must stay in the table.
		l.clients.put(id, withoutMessage)
		return err
	}
	l.clients.put(id, withMessage)
	return nil
}

// applyNamespace returns the limits for p, and the ID under which its usage is kept. A namespace
// with rates of its own replaces the node's rates, and counts the client under another ID.
func (l *Limiter) applyNamespace(p Publish, limits Limits) (uint64, Limits) {
	id := l.clientID(p)
	own := limits.Namespaces.For(p.Key).PublishLimits
	if !own.From.IsSet {
		return id, limits
	}
	limits.Rate, limits.Bytes = own.Rate, own.Bytes
	return maphash.Comparable(l.seed, clientInNamespace{id, own.From.Prefix}), limits
}

// clientInNamespace identifies the usage of a client in a namespace with limits of its own.
type clientInNamespace struct {
	client uint64
	prefix string
}

// clientID returns the ID under which the usage of p's client is kept. It is a hash, so that long
// user names take no memory. The seed is secret, so a client cannot provoke a collision.
func (l *Limiter) clientID(p Publish) uint64 {
	if p.User != "" {
		return maphash.String(l.seed, p.User)
	}
	// The hash is inverted so that it differs from that of a user name with the same bytes.
	return ^maphash.Comparable(l.seed, p.Address)
}

// useSpaceLocked subtracts the message p, which takes n bytes if it is stored, from the free space.
// It fails if the client may not use that space.
func (l *Limiter) useSpaceLocked(p *Publish, n int64, limits Limits) error {
	if !p.isStored() {
		if l.cfg.IsShared { // Such a store still keeps a claim for the key.
			return l.checkShareLocked(p.owner(), Claims, 0, limits)
		}
		return nil
	}

	if err := l.space.current().check(limits.Reserve, n); err != nil {
		return err
	}
	if err := l.checkShareLocked(p.owner(), Messages, n, limits); err != nil {
		return err
	}
	l.space.admitted += n
	return nil
}

// chargePublish charges everything that a message adds to the store.
func (l *Limiter) chargePublish(p *Publish, wakeAfter time.Duration) {
	if !p.isStored() {
		if l.cfg.IsShared {
			l.Charge(p.owner(), claimObject(p.Key))
		}
		return
	}

	owner := p.owner()
	l.Charge(owner, messageObject(p.Key, messageOverhead+p.Bytes, p.Expire), keyRecord(Messages, p.Key), keyStream(p.Key))
	l.chargeIndexEntry(owner, Messages, p.Key)
	if wakeAfter > 0 {
		deadline := Timed(Deadlines, p.Key, len(p.Key), wakeAfter)
		l.Charge(owner, deadline, wakeUpObject(p.Key, wakeAfter))
	}
}

// ChargeAdditions charges an owner for what was added to a stored message after Admit: n more
// bytes, and its idempotency key if it has one.
func (l *Limiter) ChargeAdditions(owner Owner, push *message.Push, n int) {
	if n > 0 {
		l.Charge(owner, messageObject(push.Key, n, push.Expire))
	}
	if len(push.IdemKey) > 0 {
		l.Charge(owner, Timed(Messages, push.Key, len(push.Key), l.cfg.Limits().IdempotencyWindow))
	}
}
