package proof

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"time"

	"gopush/internal/base/sleep"
)

// runTrimmer trims or empties the keys that have removesMessages set, until ctx ends. It imitates
// backends that remove messages which their clients no longer need.
func (r *run) runTrimmer(ctx context.Context) {
	rng := r.newRNG("trimmer", 0)
	var trimmedKeys []*keyLog
	for _, k := range slices.Concat(r.loadKeys(), r.channels) {
		if k.removesMessages {
			trimmedKeys = append(trimmedKeys, k)
		}
	}
	for len(trimmedKeys) > 0 && ctx.Err() == nil {
		sleep.For(ctx, randomDuration(rng, 400*time.Millisecond))
		n := r.cfg.Topology.Nodes[rng.IntN(len(r.cfg.Topology.Nodes))]
		r.trimOrClear(ctx, n, trimmedKeys[rng.IntN(len(trimmedKeys))], rng)
	}
}

// trimOrClear trims or empties a key. It ignores errors, because the checks allow for either
// outcome.
func (r *run) trimOrClear(ctx context.Context, n *Node, key *keyLog, rng *rand.Rand) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if rng.IntN(4) == 0 {
		req, err := http.NewRequestWithContext(ctx, http.MethodDelete, fmt.Sprintf("http://%s/v1/keys/%s/messages", n.Admin, url.PathEscape(key.name)), nil)
		if err != nil {
			return
		}
		_ = r.noteRemoval(key, r.callAdmin(req, nil))
		return
	}
	_ = r.trim(ctx, n, key, rng.IntN(8), rng)
}

// trim removes the oldest messages of a key. The parameter "keep" is the number of messages that
// remain. After an error, the outcome is unknown.
func (r *run) trim(ctx context.Context, n *Node, key *keyLog, keep int, rng *rand.Rand) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	c, err := r.cfg.Topology.connect(ctx, n.Admin, rng)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.authenticate(r.cfg.Topology.APIKey); err != nil {
		return err
	}
	_, err = c.call("XTRIM", key.name, "MAXLEN", "=", fmt.Sprint(keep))
	return r.noteRemoval(key, err)
}

// noteRemoval records the result of a request to remove messages of key, and returns it.
func (r *run) noteRemoval(key *keyLog, err error) error {
	if err != nil {
		key.failedRemoval.Store(int64(r.ledger.now()))
	}
	return err
}

// mayHaveReappeared reports whether the message of a push may have been missing for a while. That
// happens if its removal was visible without being confirmed, and a failover then undid the
// removal.
func (c *keyChecker) mayHaveReappeared(number int) bool {
	return c.r.cfg.Topology.VanishReason != "" && time.Duration(c.key.failedRemoval.Load()) > c.key.pushes[number].startedAt
}
