package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// Kick closes the connections on all nodes that subscribe to key, and returns their number. A tag
// identifies a token: if tags are given, Kick closes only the connections that were opened with
// those tokens. The error names the nodes that could not be asked. If only nodes outside the ring
// have failed, such as nodes that drain, it is a message.MissingNodes.
func (k *Keys) Kick(ctx context.Context, key string, tags ...uint64) (int, error) {
	closedHere, localErr := k.Hub.Kick(ctx, key, tags...)
	v := k.topology.view.Load()
	result := kickResult{closed: closedHere, ringErr: errors.Join(localErr, v.checkLinksUp())}

	missing := k.peers.sendToAll(ctx, func(ctx context.Context, l *link.Link) error {
		isInRing := v.links[l.Name()] == l
		if !isInRing {
			l.NotifyRevoked(key, tags) // Peers.Revoked notifies only the nodes of the ring.
		}
		closed, err := l.Kick(ctx, key, tags...)
		result.add(closed, err, isInRing)
		return err
	})

	if result.ringErr == nil && len(missing) > 0 {
		return result.closed, message.MissingNodes(missing)
	}
	return result.closed, result.ringErr
}

// kickResult collects the concurrent answers to a Kick.
type kickResult struct {
	mu      sync.Mutex
	closed  int   // the number of closed connections
	ringErr error // the errors of this node and of the nodes in the ring
}

// add adds the answer of one process.
func (r *kickResult) add(closed int, err error, isInRing bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed += closed
	if isInRing {
		r.ringErr = errors.Join(r.ringErr, err)
	}
}

// checkLinksUp returns an error that names the nodes in the ring whose link is down, or nil if all
// links are up.
func (v *view) checkLinksUp() error {
	var errs []error
	for _, n := range v.nodes {
		if l := v.links[n.Name]; l != nil && !l.Up() {
			errs = append(errs, fmt.Errorf("%w: no link to node %q", message.ErrUnavailable, n.Name))
		}
	}
	return errors.Join(errs...)
}
