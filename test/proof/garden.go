package proof

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"time"
)

// garden trims or empties the keys that have fleeting set, until ctx ends. It imitates backends
// that remove messages which their clients no longer need.
func (r *run) garden(ctx context.Context) {
	draw := r.draw("gardener", 0)
	var fleeting []*keyLog
	for _, k := range r.loadKeys() {
		if k.fleeting {
			fleeting = append(fleeting, k)
		}
	}
	for len(fleeting) > 0 && ctx.Err() == nil {
		pause(ctx, upTo(draw, 400*time.Millisecond))
		n := r.cfg.Topology.Nodes[draw.IntN(len(r.cfg.Topology.Nodes))]
		r.remove(ctx, n, fleeting[draw.IntN(len(fleeting))], draw)
	}
}

// remove trims or empties a key. It ignores errors, because the checks allow for either outcome.
func (r *run) remove(ctx context.Context, n *Node, key *keyLog, draw *rand.Rand) {
	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	if draw.IntN(4) == 0 {
		req, err := http.NewRequestWithContext(ctx, http.MethodDelete, fmt.Sprintf("http://%s/v1/keys/%s/messages", n.Admin, url.PathEscape(key.name)), nil)
		if err != nil {
			return
		}
		_ = r.do(req, nil)
		return
	}
	_ = r.trim(ctx, n, key, draw.IntN(8), draw)
}

// trim removes all but the newest keep messages of a key. After an error, the outcome is unknown.
func (r *run) trim(ctx context.Context, n *Node, key *keyLog, keep int, draw *rand.Rand) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	c, err := r.cfg.Topology.connect(ctx, n.Admin, draw)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.greet(r.cfg.Topology.APIKey); err != nil {
		return err
	}
	_, err = c.ask("XTRIM", key.name, "MAXLEN", "=", fmt.Sprint(keep))
	return err
}
