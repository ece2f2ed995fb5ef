package versions

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// Keys pushes and deletes messages without regard to their versions.
type Keys interface {
	Publish(ctx context.Context, pushes []message.Push) []message.Receipt
	Delete(ctx context.Context, key string, ids ...int64) (int, error)
}

// Publish is like keys.Publish, but completes the edits among the pushes, and removes the older
// versions before it returns. If that removal fails, the pushes still succeed.
func (s *Service) Publish(ctx context.Context, keys Keys, pushes []message.Push) []message.Receipt {
	if !message.HasVersions(pushes) {
		return keys.Publish(ctx, pushes)
	}
	pushes = slices.Clone(pushes)
	receipts, failed := make([]message.Receipt, len(pushes)), map[string]bool{}
	for from, to := 0, 0; from < len(pushes); from = to {
		to += s.countIndependent(pushes[from:])
		s.publishPart(ctx, keys, pushes[from:to], receipts[from:to], failed)
		s.settlePushes(ctx, pushes[from:to], receipts[from:to])
	}
	return receipts
}

// settlePushes removes the versions that the successful pushes have replaced.
func (s *Service) settlePushes(ctx context.Context, pushes []message.Push, receipts []message.Receipt) {
	jobs := map[string][]record{}
	for i, p := range pushes {
		if p.Meta.IsVersion() && receipts[i].Err == nil {
			jobs[p.Key] = append(jobs[p.Key], recordOf(&message.Message{ID: receipts[i].ID, Meta: p.Meta}))
		}
	}
	if err := s.settleAll(context.WithoutCancel(ctx), jobs); err != nil {
		s.cfg.Log.Debug("replaced messages are left to the leader", "err", err)
	}
}

// countIndependent returns the number of pushes before the first one that must wait until the
// earlier ones are settled. That is an edit that may depend on their outcome, or a plain push after
// many versions. A plain push trims its key, and the replaced messages would still count. A few are
// tolerated, so that a mixed batch does not need a commit for each push.
func (s *Service) countIndependent(pushes []message.Push) int {
	changed, unsettled := map[string]bool{}, map[string]int{}
	for i, p := range pushes {
		if p.Meta.IsEdit() && changed[p.Key] {
			return i
		}
		if p.Meta.IsVersion() {
			unsettled[p.Key]++
		} else if n := unsettled[p.Key]; n > 0 && p.Expire > 0 && n > s.cfg.MaxStored(p.Key)/32 {
			return i
		}
		if m := p.Meta; m.IsVersion() && (m.Name != "" || len(m.Tags) > 0) {
			changed[p.Key] = true
		}
	}
	return len(pushes)
}

// publishPart writes a receipt for each push. It skips the keys in "failed", and adds to it.
func (s *Service) publishPart(ctx context.Context, keys Keys, pushes []message.Push, receipts []message.Receipt, failed map[string]bool) {
	_ = parallel.Each(len(pushes), maxParallel, func(i int) error {
		if pushes[i].Meta.IsEdit() {
			receipts[i].Err = s.completeEdit(ctx, &pushes[i])
		}
		return nil
	})
	var valid []message.Push
	var places []int
	for i, p := range pushes {
		if failed[p.Key] {
			receipts[i].Err = message.ErrSkipped
		}
		if failed[p.Key] = receipts[i].Err != nil; !failed[p.Key] {
			valid, places = append(valid, p), append(places, i)
		}
	}
	if len(valid) == 0 {
		return
	}
	for i, r := range keys.Publish(ctx, valid) {
		if receipts[places[i]] = r; r.Err != nil {
			failed[valid[i].Key] = true
		}
	}
}

// completeEdit gives p everything that it keeps from the message that it edits.
func (s *Service) completeEdit(ctx context.Context, p *message.Push) error {
	if p.Meta.Name != "" || p.WakeAfter > 0 {
		return fmt.Errorf("%w: an edit keeps the message's name, and wakes nobody", message.ErrVersion)
	}
	m, err := s.findEdited(ctx, p.Key, p.Meta.First)
	switch {
	case err != nil:
		return fmt.Errorf("%w: the message to edit was not read: %v", message.ErrUnavailable, err)
	case m == nil:
		return fmt.Errorf("%w: %s has expired, was deleted, or is not of this key", message.ErrNoMessage, message.FormatID(p.Meta.First))
	case m.Meta.StreamKind() != message.NoStream:
		return message.ErrStream
	}
	// The options for phones are not inherited, because they can contain the old text.
	old := cmp.Or(m.Meta, new(message.Meta))
	meta := &message.Meta{Sender: old.Sender, Tags: old.Tags, Name: old.Name, First: m.FirstID(), Expires: m.Expires.UnixMilli(), Phone: p.Meta.Phone}
	if len(p.Meta.Tags) > 0 {
		meta.Tags = p.Meta.Tags
	}
	p.Meta, p.GID, p.Expire, p.WakeAfter = meta, m.GID, math.MaxInt64, message.NoWake
	return nil
}

// findEdited is like Current, but makes a plain message the first version of a series.
func (s *Service) findEdited(ctx context.Context, key string, id int64) (*message.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	m, err := s.Current(ctx, key, id)
	if err != nil || m == nil || m.Meta.IsVersion() || m.Meta.StreamKind() != message.NoStream {
		return m, err
	}
	// Current must not find the record without the index entry, and a batch is not atomic.
	for _, it := range []store.Item{recordOf(m).indexEntry(key), recordOf(m).item(key)} {
		if err := s.cfg.Store.PutItems(ctx, []store.Item{it}); err != nil {
			return nil, err
		}
	}
	// Delete reads the record after it has deleted the message. So either this read finds no
	// message, or Delete sets a fence against the edit.
	return s.Current(ctx, key, id)
}
