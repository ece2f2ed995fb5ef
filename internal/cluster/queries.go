package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// Kick closes the connections on all nodes that subscribe to key, and returns their number. A tag
// identifies a token: if tags are given, Kick closes only the connections that were opened with
// those tokens. The error names the nodes that could not be asked. If only nodes outside the ring
// have failed, such as nodes that drain, it is a message.MissingNodes.
func (k *Keys) Kick(ctx context.Context, key string, tags ...uint64) (int, error) {
	total, localErr := k.Hub.Kick(ctx, key, tags...)
	ringErr := errors.Join(localErr, k.topology.view.Load().checkLinksUp())
	var mu sync.Mutex // guards total and ringErr, which has the errors of this node and of the ring
	ringLinks := k.topology.view.Load().links
	missing := k.peers.sendToAll(ctx, func(ctx context.Context, l *link.Link) error {
		isInRing := ringLinks[l.Name()] == l
		if !isInRing {
			l.NotifyRevoked(key, tags) // Peers.Revoked notifies only the nodes of the ring.
		}
		closed, kickErr := l.Kick(ctx, key, tags...)
		mu.Lock()
		defer mu.Unlock()
		total += closed
		if isInRing {
			ringErr = errors.Join(ringErr, kickErr)
		}
		return kickErr
	})
	if ringErr == nil && len(missing) > 0 {
		return total, message.MissingNodes(missing)
	}
	return total, ringErr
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

// askAll calls the given function concurrently for each link that is up. It returns the successful
// results, and all errors joined into one.
func askAll[T any](v *view, ask func(*link.Link) (T, error)) ([]T, error) {
	var mu sync.Mutex
	var answers []T
	var errs []error
	var wg sync.WaitGroup
	for _, l := range v.links {
		if !l.Up() {
			continue
		}
		wg.Go(func() {
			answer, err := ask(l)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
				return
			}
			answers = append(answers, answer)
		})
	}
	wg.Wait()
	return answers, errors.Join(errs...)
}

// CountSubscribers returns how many connections of all nodes subscribe to each of keys.
func (k *Keys) CountSubscribers(ctx context.Context, keys []string) ([]int, error) {
	counts := make([]int, len(keys))
	for i, key := range keys {
		counts[i] = k.Hub.LocalSubscribers(key)
	}
	others, err := askAll(k.topology.view.Load(), func(l *link.Link) ([]int, error) { return l.Subscribers(ctx, keys) })
	for _, other := range others {
		for i := range min(len(other), len(counts)) {
			counts[i] += other[i]
		}
	}
	return counts, err
}

// FindSubscribed returns up to limit keys that match pattern and have a subscriber on any node, in
// no particular order. A limit of 0 means no limit.
func (k *Keys) FindSubscribed(ctx context.Context, pattern string, limit int) ([]string, error) {
	others, err := askAll(k.topology.view.Load(), func(l *link.Link) ([]string, error) { return l.Subscribed(ctx, pattern, limit) })
	keys := sortedSet(append(slices.Concat(others...), k.Hub.Subscribed(pattern, limit)...))
	if limit > 0 && len(keys) > limit {
		keys = keys[:limit]
	}
	return keys, err
}

// Info is like channel.Hub.Info, but counts the subscribers of all nodes.
func (k *Keys) Info(ctx context.Context, key string) (message.KeyInfo, error) {
	info, err := k.Hub.Info(ctx, key)
	if err != nil {
		return info, err
	}
	counts, err := k.CountSubscribers(ctx, []string{key})
	info.Subscribers = counts[0]
	return info, err
}
