package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"

	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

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
