package positions

import (
	"context"
	"slices"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// EraseUnused finishes an erasure whose user may have returned. It deletes the positions and marks
// of user in the keys that the user has not used after the given time. Unlike Erase, it does not
// affect the user's connections.
func (s *Service) EraseUnused(ctx context.Context, user string, since time.Time) error {
	_ = s.Sync(ctx) // A full store refuses the waiting positions, but allows the deletions.
	index, err := s.listKeysAndMutes(ctx, user)
	if err != nil {
		return err
	}
	entriesOf := map[string][]store.Item{}
	for _, it := range index {
		entriesOf[it.Name] = append(entriesOf[it.Name], it)
	}
	keys := distinctNames(index)
	return parallel.Each(len(keys), maxStoreCalls, func(i int) error {
		entries := entriesOf[keys[i]]
		if slices.ContainsFunc(entries, func(it store.Item) bool { return it.Version > since.UnixMicro() }) {
			return nil
		}
		// An acknowledgement does not always renew the entry of its key.
		owned, err := s.registry.loadOwned(ctx, slot{keys[i], message.Holder{User: user}})
		if err != nil {
			return err
		}
		for _, r := range owned {
			if r.time > since.UnixMilli() {
				return nil
			}
		}
		if _, err := s.Forget(ctx, keys[i], user); err != nil {
			return err
		}
		return s.cfg.Store.DeleteItems(ctx, entries)
	})
}
