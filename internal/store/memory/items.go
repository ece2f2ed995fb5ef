package memory

import (
	"context"

	"gopush/internal/store"
)

// PutItems implements store.Items.
func (s *Store) PutItems(ctx context.Context, items []store.Item) error {
	if err := store.CheckItems(items...); err != nil || len(items) == 0 {
		return err
	}
	if err := s.lock(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	now := s.cfg.Now()
	s.sweep(now, len(items))
	if err := s.checkItemSpace(ctx); err != nil {
		return err
	}
	for i := range items {
		it := &items[i]
		if old := s.items.find(it.Set, it.Name, now); old == nil || old.version <= it.Version {
			s.items.put(it)
		}
	}
	return nil
}

// CreateItem implements store.Items.
func (s *Store) CreateItem(ctx context.Context, it store.Item) (stored store.Item, created bool, err error) {
	if err := store.CheckItems(it); err != nil {
		return store.Item{}, false, err
	}
	if err := s.lock(ctx); err != nil {
		return store.Item{}, false, err
	}
	defer s.mu.Unlock()
	now := s.cfg.Now()
	if old := s.items.find(it.Set, it.Name, now); old != nil {
		return old.export(), false, nil
	}
	s.sweep(now, 1)
	if err := s.checkItemSpace(ctx); err != nil {
		return store.Item{}, false, err
	}
	return s.items.put(&it).export(), true, nil
}

// reserveBytes is the memory above MaxBytes that writes with store.WithReserve may use.
const reserveBytes = 32 << 20

// checkItemSpace returns an error if the store has no room for items that are written with ctx.
func (s *Store) checkItemSpace(ctx context.Context) error {
	if store.MayUseReserve(ctx) && s.size()-reserveBytes < s.cfg.MaxBytes {
		return nil
	}
	return s.checkSpace()
}

// GetItems implements store.Items.
func (s *Store) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	if err := s.lock(ctx); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	now := s.cfg.Now()
	found := make([]*store.Item, len(names))
	for i, name := range names {
		if it := s.items.find(set, name, now); it != nil {
			exported := it.export()
			found[i] = &exported
		}
	}
	return found, nil
}

// ListItems implements store.Items.
func (s *Store) ListItems(ctx context.Context, set, from, to string, limit int) (found []store.Item, err error) {
	if err := s.lock(ctx); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	now := s.cfg.Now()
	for it := range s.items.sets[set].from(from) {
		if to != "" && it.name >= to || limit > 0 && len(found) == limit {
			break
		}
		if !it.isExpired(now) {
			found = append(found, it.export())
		}
	}
	return found, nil
}

// ReadItems implements store.Items.
func (s *Store) ReadItems(ctx context.Context, spans []store.Span) ([][]store.Item, error) {
	return store.ListSpans(ctx, s, spans)
}

// DeleteItems implements store.Items.
func (s *Store) DeleteItems(ctx context.Context, items []store.Item) error {
	if err := store.CheckItems(items...); err != nil || len(items) == 0 {
		return err
	}
	if err := s.lock(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	now := s.cfg.Now()
	for i := range items {
		it := &items[i]
		if old := s.items.find(it.Set, it.Name, now); old != nil && old.version <= it.Version {
			s.items.remove(old)
		}
	}
	return nil
}

// CountItems implements store.Items.
func (s *Store) CountItems(ctx context.Context, set string) (n int, err error) {
	if err := s.lock(ctx); err != nil {
		return 0, err
	}
	defer s.mu.Unlock()
	now, items := s.cfg.Now(), s.items.sets[set]
	if items != nil && !s.items.hasExpired(now) {
		return items.length, nil
	}
	for it := range items.from("") {
		if !it.isExpired(now) {
			n++
		}
	}
	return n, nil
}
