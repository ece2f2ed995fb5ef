package proof

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// Rare keys imitate a service with one key per user, most of whom are offline. A node forgets such
// a key soon after a push, so the next push has to claim it in the store again.

const (
	// rarePushers is the number of pushers of each way that push to rare keys.
	rarePushers = 16
	// rarePace is the longest pause of such a pusher, if its way can store messages.
	rarePace = 4 * time.Millisecond
	// rareDevices is the number of devices of each dialect that subscribe to a rare key.
	rareDevices = 6
	// rareAbsence is the longest time for which such a device is offline. It is longer than a node
	// follows a key without subscribers.
	rareAbsence = 25 * time.Second
	// rareKnown is the number of pushes that each pusher can repeat. It is large, so that the node
	// has forgotten the key of many repeated pushes.
	rareKnown = 2000
)

func (r *run) rareKeys() []*keyLog {
	return r.ledger.keys[r.cfg.Load.Keys:][:r.cfg.Load.RareKeys]
}

// visitedKeys returns the rare keys that have a device.
func (r *run) visitedKeys() []*keyLog {
	keys := r.rareKeys()
	return keys[:min(len(keys), rareDevices*(len(dialects())+len(noticeDialects())))]
}

// addRareDevices adds one device for each visited key.
func (r *run) addRareDevices() {
	all := append(dialects(), noticeDialects()...)
	for i, key := range r.visitedKeys() {
		r.addDevice(all[i%len(all)], key).isRare = true
	}
}

// pushToRareKeys pushes to the rare keys and removes some of their messages until ctx ends.
func (r *run) pushToRareKeys(ctx context.Context) {
	if len(r.rareKeys()) == 0 {
		return
	}
	var all sync.WaitGroup
	ways := ways()
	for i := range rarePushers * len(ways) {
		p := r.newPusher(len(ways)*r.cfg.Load.Pushers+i, ways[i%len(ways)])
		p.nextKey, p.maxKnown = func() *keyLog { return r.nextRareKey(p.draw) }, rareKnown
		if p.pace = rarePace; p.how.liveOnly {
			p.pace = 25 * rarePace
		}
		all.Go(func() { p.run(ctx) })
	}
	all.Go(func() { r.removeFromRareKeys(ctx) })
	all.Wait()
}

// nextRareKey chooses the key of a push. It often repeats the key that another pusher or a device
// has just chosen, so that several requests arrive while the node claims that key.
func (r *run) nextRareKey(draw *rand.Rand) *keyLog {
	key := r.inFocus.Load()
	switch n := draw.IntN(10); {
	case n < 3 && key != nil:
		return key
	case n < 4:
		key = anyKey(r.visitedKeys(), draw)
	default:
		key = anyKey(r.rareKeys(), draw)
	}
	r.inFocus.Store(key)
	return key
}

// removeFromRareKeys trims or empties keys while they are pushed to, until ctx ends.
func (r *run) removeFromRareKeys(ctx context.Context) {
	draw, nodes := r.draw("gardener", 1), r.cfg.Topology.Nodes
	for ; ctx.Err() == nil; pause(ctx, upTo(draw, 40*time.Millisecond)) {
		if key := r.nextRareKey(draw); key.fleeting {
			r.remove(ctx, nodes[draw.IntN(len(nodes))], key, draw)
		}
	}
}
