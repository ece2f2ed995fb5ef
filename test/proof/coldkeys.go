package proof

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// Cold keys are keys that are seldom pushed to. They imitate a service with one key per user, where
// most users are offline. A node drops a cold key from memory soon after a push, so the next push
// finds a node that knows nothing about the key.

const (
	// coldKeyPushers is the number of pushers of each protocol that push to cold keys.
	coldKeyPushers = 16
	// coldKeyPushInterval is the longest pause between two pushes of a pusher to cold keys, if the
	// pusher's protocol can store messages.
	coldKeyPushInterval = 4 * time.Millisecond
	// coldKeySubscribers is the number of subscribers of each protocol that subscribe to a cold key.
	coldKeySubscribers = 6
	// maxColdKeyOfflineTime is the longest time for which the subscriber of a cold key is offline.
	// It exceeds the time for which a node keeps receiving the messages of a key without
	// subscribers.
	maxColdKeyOfflineTime = 25 * time.Second
	// coldKeyRepeatable is the number of acknowledged pushes that each pusher to cold keys
	// remembers, in order to send them again. It is large, so that many pushes are repeated only
	// after the node has dropped their key from memory.
	coldKeyRepeatable = 2000
)

func (r *run) coldKeys() []*keyLog {
	return r.ledger.keys[r.cfg.Load.Keys:][:r.cfg.Load.ColdKeys]
}

// subscribedColdKeys returns the cold keys that have a subscriber.
func (r *run) subscribedColdKeys() []*keyLog {
	keys := r.coldKeys()
	return keys[:min(len(keys), coldKeySubscribers*(len(subscriberProtocols())+len(noticeOnlyProtocols())))]
}

// addColdKeySubscribers adds one subscriber for each key of subscribedColdKeys.
func (r *run) addColdKeySubscribers() {
	all := append(subscriberProtocols(), noticeOnlyProtocols()...)
	for i, key := range r.subscribedColdKeys() {
		r.addSubscriber(all[i%len(all)], key).hasColdKey = true
	}
}

// pushToColdKeys spreads pushes over many keys, so that each key is seldom used, and removes some
// of their messages. It runs until ctx ends.
func (r *run) pushToColdKeys(ctx context.Context) {
	if len(r.coldKeys()) == 0 {
		return
	}
	var all sync.WaitGroup
	protocols := pushProtocols()
	for i := range coldKeyPushers * len(protocols) {
		p := r.newPusher(len(protocols)*r.cfg.Load.Pushers+i, protocols[i%len(protocols)])
		p.nextKey, p.maxRepeatable = func() *keyLog { return r.nextColdKeyFor(p) }, coldKeyRepeatable
		p.maxInterval = coldKeyPushInterval
		if p.protocol.unstoredOnly {
			p.maxInterval = 25 * coldKeyPushInterval
		}
		all.Go(func() { p.run(ctx) })
	}
	all.Go(func() { r.trimColdKeys(ctx) })
	all.Wait()
}

// nextColdKeyFor chooses the key of p's next push. A pusher that can store messages prefers a key
// whose subscriber is just connecting. This provokes a race: the subscription arrives while the
// node is storing a message of a key for which it has not yet registered as the owner.
func (r *run) nextColdKeyFor(p *pusher) *keyLog {
	if !p.protocol.unstoredOnly {
		if key := r.connectingKey.Swap(nil); key != nil {
			r.lastColdKey.Store(key)
			return key
		}
	}
	return r.nextColdKey(p.rng)
}

// nextColdKey chooses the key of a push. It often repeats the key that another pusher has just
// chosen, so that several requests arrive while the node is registering as the key's owner.
func (r *run) nextColdKey(rng *rand.Rand) *keyLog {
	key := r.lastColdKey.Load()
	switch n := rng.IntN(10); {
	case n < 3 && key != nil:
		return key
	case n < 4:
		key = randomKey(r.subscribedColdKeys(), rng)
	default:
		key = randomKey(r.coldKeys(), rng)
	}
	r.lastColdKey.Store(key)
	return key
}

// trimColdKeys trims or empties keys while they are pushed to, until ctx ends.
func (r *run) trimColdKeys(ctx context.Context) {
	rng, nodes := r.newRNG("trimmer", 1), r.cfg.Topology.Nodes
	for ; ctx.Err() == nil; sleep.For(ctx, randomDuration(rng, 40*time.Millisecond)) {
		if key := r.nextColdKey(rng); key.removesMessages {
			r.trimOrClear(ctx, nodes[rng.IntN(len(nodes))], key, rng)
		}
	}
}
