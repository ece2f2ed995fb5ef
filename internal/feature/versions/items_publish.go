package versions

import (
	"context"
	"maps"
	"slices"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// PrepareItems returns the items that must be stored before the given versions. It also writes the
// items of the older versions that these replace. The node that received the pushes may run gopush
// 0.5.0, which can find older versions only through their items.
func (s *Service) PrepareItems(ctx context.Context, versions []*message.Message) (items []store.Item, err error) {
	for _, m := range versions {
		items = s.AppendItems(items, m)
	}
	return items, s.enterOlder(ctx, versions)
}

// enterOlder writes the items for those older versions of the given ones that only the store knows.
// They exist if a node of gopush 0.5.0 has joined a cluster that had none.
func (s *Service) enterOlder(ctx context.Context, versions []*message.Message) error {
	bySeries := map[[2]string]*message.Message{}
	for _, m := range versions {
		bySeries[[2]string{m.Key, store.SeriesOf(m)}] = m
	}
	versions = slices.Collect(maps.Values(bySeries))
	return parallel.Each(len(versions), maxParallel, func(i int) error {
		older, err := s.readSeries(ctx, versions[i])
		if err != nil || older == nil || !older.Meta.IsVersion() {
			return err
		}
		return s.enter(ctx, older)
	})
}

// readSeries returns the current version of m according to the store, or nil. It ignores the items.
func (s *Service) readSeries(ctx context.Context, m *message.Message) (*message.Message, error) {
	if name := m.Name(); name != "" {
		return s.cfg.Store.CurrentVersion(ctx, m.Key, store.VersionQuery{Name: name})
	}
	return s.read(ctx, m.Key, m.FirstID())
}

// enter writes the items of a stored message that may not have items yet.
func (s *Service) enter(ctx context.Context, m *message.Message) error {
	r := recordOf(m)
	// Current must not find the record without the index entry, and a batch is not atomic.
	if err := s.cfg.Store.PutItems(ctx, []store.Item{r.indexEntry(m.Key)}); err != nil {
		return err
	}
	if err := s.cfg.Store.PutItems(ctx, []store.Item{r.item(m.Key)}); err != nil || r.first == r.id {
		return err
	}
	// The first ID of an edit must still lead to the message, so it gets a tombstone.
	skipped, err := s.cfg.Store.SkipReplaced(ctx, m.Key, []int64{r.first})
	if err != nil || skipped[0] == r.first {
		return err
	}
	r.id, r.prev, r.isReplaced = r.first, skipped[0], true
	return s.cfg.Store.PutItems(ctx, []store.Item{r.item(m.Key)})
}

// enterEdited makes sure that a message that is about to be edited has items, and reads it again.
func (s *Service) enterEdited(ctx context.Context, m *message.Message) (*message.Message, error) {
	if records, err := s.getRecords(ctx, m.Key, []int64{m.ID}); err != nil || len(records) > 0 && m.Meta.IsVersion() {
		return m, err
	}
	if err := s.enter(ctx, m); err != nil {
		return nil, err
	}
	// Delete reads the record after it has deleted the message. So either this read finds no
	// message, or Delete sets a fence against the edit.
	return s.Current(ctx, m.Key, m.ID)
}

// settlePushes removes the versions that the successful pushes have replaced.
func (s *Service) settlePushes(ctx context.Context, pushes []message.Push, receipts []message.Receipt) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.Timeout)
	defer cancel()
	jobs := map[string][]record{}
	var replacements []*message.Message
	for i, p := range pushes {
		if !p.Meta.IsVersion() || receipts[i].Err != nil {
			continue
		}
		m := &message.Message{Key: p.Key, ID: receipts[i].ID, Meta: p.Meta}
		jobs[p.Key] = append(jobs[p.Key], recordOf(m))
		if !p.Meta.IsEdit() {
			replacements = append(replacements, m)
		}
	}
	err := s.enterOlder(ctx, replacements) // The key's owner may run gopush 0.5.0.
	if err == nil {
		err = s.settleAll(ctx, jobs)
	}
	if err != nil {
		s.cfg.Log.Debug("replaced messages are left to the leader", "err", err)
	}
}

// countBeforeSettling returns the number of pushes before the first plain push that follows many
// versions. A plain push trims its key, and the replaced messages would still count. A few are
// tolerated, so that a mixed batch does not need a commit for each push.
func (s *Service) countBeforeSettling(pushes []message.Push) int {
	unsettled := map[string]int{}
	for i, p := range pushes {
		if p.Meta.IsVersion() {
			unsettled[p.Key]++
		} else if n := unsettled[p.Key]; n > 0 && p.Expire > 0 && n > s.cfg.MaxStored(p.Key)/32 {
			return i
		}
	}
	return len(pushes)
}
