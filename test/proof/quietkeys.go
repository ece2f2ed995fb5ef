package proof

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// A quiet key is like the mailbox of one device. It gets one message at the start of a run, and one
// at a random time. On a busy key, the next push would deliver a message that a node has
// overlooked. Here the message is still missing when the load has ended.

// maxQuietLead is the longest time between the departure of a quiet key's subscriber and the key's
// last push.
const maxQuietLead = 20 * time.Second

// quietReturnDelay is how long those subscribers stay offline after the load. The node of the last
// fault needs that time to take its keys back from the nodes that know the messages.
const quietReturnDelay = 10 * time.Second

// quietKey is a quiet key with its only subscriber. The times count from the start of the load.
type quietKey struct {
	sub      *subscriber
	pushesAt time.Duration
	leavesAt time.Duration // the subscriber is then offline until the load ends; 0 means never
}

// addQuietKeys adds the quiet keys and their subscribers, a third of which stay connected.
func (r *run) addQuietKeys() {
	protocols := append(subscriberProtocols(), noticeOnlyProtocols()...)
	for i := range r.cfg.Load.QuietKeys {
		key := &keyLog{index: len(r.ledger.keys), name: fmt.Sprint("quiet-", i)}
		r.ledger.keys = append(r.ledger.keys, key)

		sub := r.addSubscriber(protocols[i%len(protocols)], key)
		q := quietKey{sub: sub, pushesAt: randomDuration(sub.rng, r.cfg.Duration)}
		if sub.rng.IntN(3) > 0 {
			q.leavesAt = max(q.pushesAt-randomDuration(sub.rng, maxQuietLead), time.Second)
		}
		r.quietKeys = append(r.quietKeys, q)
	}
}

// listen runs the subscriber until ctx ends.
func (q quietKey) listen(ctx context.Context) {
	if q.leavesAt > 0 {
		online, cancel := context.WithTimeout(ctx, q.leavesAt)
		q.stayConnected(online)
		cancel()

		select {
		case <-q.sub.r.loadDone:
			sleep.For(ctx, quietReturnDelay)
		case <-ctx.Done():
		}
	}
	q.stayConnected(ctx)
}

func (q quietKey) stayConnected(ctx context.Context) {
	for ctx.Err() == nil {
		q.sub.listen(ctx)
		sleep.For(ctx, randomDuration(q.sub.rng, time.Second))
	}
}

// pushToQuietKeys makes the pushes to the quiet keys, unless ctx ends first.
func (r *run) pushToQuietKeys(ctx context.Context) {
	if len(r.quietKeys) == 0 {
		return
	}
	var all sync.WaitGroup
	for _, n := range r.cfg.Topology.Nodes {
		all.Go(func() { r.overflowCaches(ctx, n) })
	}
	for i, q := range r.quietKeys {
		all.Go(func() {
			p := r.newPusher(i, pushProtocols()[0])
			defer p.close()
			due := time.Now().Add(q.pushesAt)
			p.pushWithRetries(ctx, p.newPush(q.sub.key, 86400))
			if sleep.For(ctx, time.Until(due)) == nil {
				p.pushWithRetries(ctx, p.newPush(q.sub.key, 86400))
			}
		})
	}
	all.Wait()
}

// overflowCaches pushes through n to many other keys until ctx ends, so that the nodes soon forget
// a quiet key without a subscriber. These pushes are not checked, and may fail.
func (r *run) overflowCaches(ctx context.Context, n *Node) {
	const keysPerSecond, distinctKeys = 400, 10_000
	next := 0
	for range sleep.Ticks(ctx, time.Second) {
		keys := make([]string, keysPerSecond)
		for i := range keys {
			keys[i] = fmt.Sprintf(`"filler-%s-%d"`, n.Name, next)
			next = (next + 1) % distinctKeys
		}

		body := `{"messages":[{"payload":"filler","expire":1,"keys":[` + strings.Join(keys, ",") + `]}]}`
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.Admin+"/v1/push", strings.NewReader(body))
		if err != nil {
			return
		}
		response, err := r.http.Do(request)
		if err == nil {
			response.Body.Close()
		}
	}
}
