package versions

import (
	"cmp"
	"context"

	"gopush/internal/store"
)

// Delete is like keys.Delete, but the ID of any version deletes all versions of a message.
func (s *Service) Delete(ctx context.Context, keys Keys, key string, ids ...int64) (int, error) {
	deleted, err := keys.Delete(ctx, key, ids...)
	if err != nil {
		return deleted, err
	}
	if len(ids) == 0 {
		return deleted, s.ForgetKey(ctx, key)
	}
	records, err := s.getRecords(ctx, key, ids)
	if err != nil || len(records) == 0 {
		return deleted, err
	}
	w, err := s.load(ctx, key, records)
	if err != nil {
		return deleted, err
	}
	// An edit may have been stored before the fence, so read the indexes again. A full store refuses
	// the fences, but must still delete the messages.
	if err := s.cfg.Store.PutItems(ctx, w.raiseFences()); err != nil {
		s.cfg.Log.Warn("a concurrent edit may restore a deleted message", "key", key, "err", err)
	} else if w, err = s.load(ctx, key, records); err != nil {
		return deleted, err
	}
	var p plan
	for _, r := range records {
		p.remove = append(p.remove, r.first)
	}
	removed, err := w.settle(ctx, p)
	return deleted + removed, err
}

// raiseFences marks the series of w as deleted, and returns the items that record this. A repeated
// deletion does not affect the messages that have got the same name since the first one.
func (w *settlement) raiseFences() (items []store.Item) {
	bySeries := map[string]*index{}
	for _, x := range w.indexes {
		bySeries[x.series] = x
	}
	for _, r := range w.jobs {
		if x := bySeries[r.series]; r.first > x.fence {
			x.fence, x.expires = w.info.Last, later(x.expires, r.expires)
			items = append(items, x.fenceItem(w.key), r.job(w.key))
			w.cfg.OnDelete(w.key, r.id, r.first)
		}
	}
	return items
}

// ForgetKey removes the items of a deleted key, except those of messages that were pushed since.
func (s *Service) ForgetKey(ctx context.Context, key string) error {
	const page = 1024
	for from := ""; ; {
		items, err := s.cfg.Store.ListItems(ctx, setOf(key), from, "", page)
		if err != nil || len(items) == 0 {
			return err
		}
		info, err := s.cfg.Store.Info(ctx, key)
		if err != nil {
			return err
		}
		for i := range items {
			items[i].Version = cmp.Or(info.First, info.Last+1) - 1
		}
		if err := s.cfg.Store.DeleteItems(ctx, items); err != nil {
			return err
		}
		from = store.NameAfter(items[len(items)-1].Name)
	}
}
