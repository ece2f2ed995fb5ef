package proof

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"sync"
)

// subscriberProtocols returns the protocols for subscribers, except those of noticeOnlyProtocols.
func subscriberProtocols() []*subscriberProtocol {
	return []*subscriberProtocol{
		{name: "legacy RESP", resumes: true, getsGapNotices: true, listen: listenRESP},
		{name: "legacy WebSocket", resumes: true, getsGapNotices: true, listen: listenWebSocket},
		{name: sdkName, resumes: true, getsGapNotices: true, listen: listenSDK},
		{name: "XREAD", resumes: true, storedOnly: true, listen: listenXRead},
		{name: "XREADGROUP", resumes: true, storedOnly: true, usesConsumerGroup: true, listen: listenGroup},
		{name: "SUBSCRIBE", listen: listenSubscribe},
	}
}

// noticeOnlyProtocols returns the protocols whose clients can learn of missed messages only from a
// gap notice: Centrifuge and EventSource.
func noticeOnlyProtocols() []*subscriberProtocol {
	return append(centrifugeProtocols(), eventSourceProtocol())
}

// pushProtocols returns the protocols that pushers use.
func pushProtocols() []*pushProtocol {
	return []*pushProtocol{
		{name: "HTTP v1", idempotent: true, push: pushV1},
		{name: "legacy HTTP", quoted: true, idempotent: true, push: pushGopushCluster},
		{name: "XADD", idempotent: true, push: pushXAdd},
		{name: "PUBLISH", unstoredOnly: true, push: pushPublish},
	}
}

// newRNG returns the random number generator for one actor of the run. It depends only on the seed
// and on the actor's kind and number.
func (r *run) newRNG(what string, number int) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(what))
	return rand.New(rand.NewPCG(r.cfg.Seed^h.Sum64(), uint64(number)))
}

// addSubscribers creates the configured number of subscribers for each protocol and spreads them
// over the keys.
func (r *run) addSubscribers() {
	keys := r.loadKeys()
	for _, protocol := range subscriberProtocols() {
		for i := range r.cfg.Load.Subscribers {
			r.addSubscriber(protocol, keys[i%len(keys)]).lags = i/len(keys)%2 == 0
		}
	}
	// All of these are variants of Centrifuge or EventSource, so each variant gets only a third of
	// the usual number of subscribers.
	for _, protocol := range noticeOnlyProtocols() {
		for range (r.cfg.Load.Subscribers + 2) / 3 {
			i := len(r.subscribers)
			sub := r.addSubscriber(protocol, keys[i%len(keys)])
			sub.lags = sub.rng.IntN(2) == 0
			if sub.rng.IntN(3) == 0 {
				sub.rate = slowRate
			}
			if sub.rng.IntN(3) == 0 && len(keys) > 1 {
				sub.secondKey = keys[(i+1)%len(keys)]
			}
		}
	}
	r.addColdKeySubscribers()
	if r.cfg.Pusher {
		r.addChannels()
	}
	r.randomSubscribers = len(r.subscribers)
	r.prepareScenarios()
	r.addQuietKeys()
}

// addSubscriber adds a subscriber to the run. The subscriber is not connected.
func (r *run) addSubscriber(protocol *subscriberProtocol, key *keyLog) *subscriber {
	sub := r.newSubscriber(len(r.subscribers), protocol, key)
	r.subscribers = append(r.subscribers, sub)
	return sub
}

func (r *run) newSubscriber(number int, protocol *subscriberProtocol, key *keyLog) *subscriber {
	return &subscriber{
		r: r, number: number, protocol: protocol, key: key, rng: r.newRNG("subscriber", number),
		received: map[int]bool{}, positions: map[string]streamPosition{},
	}
}

// loadKeys returns the keys of the random load. The other keys are cold or belong to scenarios.
func (r *run) loadKeys() []*keyLog { return r.ledger.keys[:r.cfg.Load.Keys] }

// startSubscribers runs the subscribers, which connect and disconnect until ctx ends. The returned
// function waits for them to finish.
func (r *run) startSubscribers(ctx context.Context) (wait func()) {
	for _, sub := range r.subscribers[:r.randomSubscribers] {
		r.listening.Go(func() { sub.run(ctx) })
	}
	for _, q := range r.quietKeys {
		r.listening.Go(func() { q.listen(ctx) })
	}
	return r.listening.Wait
}

// runPushers runs all pushers until ctx ends.
func (r *run) runPushers(ctx context.Context) {
	var all sync.WaitGroup
	for i, protocol := range pushProtocols() {
		for j := range r.cfg.Load.Pushers {
			p := r.newPusher(i*r.cfg.Load.Pushers+j, protocol)
			all.Go(func() { p.run(ctx) })
		}
	}
	for i := 0; r.cfg.Topology.OutboxURL != "" && i < r.cfg.Load.Pushers; i++ {
		p := r.newOutboxPusher(len(pushProtocols())*r.cfg.Load.Pushers + i)
		all.Go(func() { p.run(ctx) })
	}
	for _, p := range r.newChannelPushers((len(pushProtocols()) + 1) * r.cfg.Load.Pushers) {
		all.Go(func() { p.run(ctx) })
	}
	for _, p := range r.newReplacingPushers() {
		all.Go(func() { p.run(ctx) })
	}
	for _, p := range r.sdkPushers {
		all.Go(func() { p.run(ctx) })
	}
	for i := 0; r.cfg.WakeUps && i < wakePushers; i++ {
		all.Go(func() { r.runConversations(ctx, i) })
	}
	all.Go(func() { r.runTrimmer(ctx) })
	all.Go(func() { r.pushToColdKeys(ctx) })
	all.Go(func() { r.pushToQuietKeys(ctx) })
	all.Wait()
}
