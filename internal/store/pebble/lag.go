package pebble

import (
	"cmp"
	"context"
	"slices"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
	"gopush/internal/store"
)

// countLags sets the Lag of each group. It reads each message at most once: from the oldest for the
// groups that are far behind, and from the newest for the others.
func (in *instance) countLags(ctx context.Context, r *record, groups []message.Group, now int64) error {
	var order []*message.Group // the groups that have a lag, sorted by position
	for i := range groups {
		if groups[i].Last < r.last {
			order = append(order, &groups[i])
		}
	}
	if len(order) == 0 || r.count == 0 {
		return nil
	}
	slices.SortFunc(order, func(a, b *message.Group) int { return cmp.Compare(a.Last, b.Last) })

	if err := in.backlog.drain(ctx); err != nil {
		return err
	}
	iter, err := newMessageIter(in.db, r.key, r.first, never)
	if err != nil {
		return err
	}
	defer iter.Close()

	info, behind := store.Info{First: r.first, Length: int(r.count), Added: r.added}, 0
	for i, g := range order {
		if info.IsFarBehind(g) {
			behind = i + 1
		}
	}
	// If the key was trimmed after r was read, r.count includes messages that iter lacks.
	if behind > 0 && (!iter.First() || idOf(iter.Key()) != r.first) {
		behind = 0
	}
	if err := subtractDelivered(iter, order[:behind], r.count); err != nil {
		return err
	}
	return countUndelivered(iter, order[behind:], now)
}

// subtractDelivered sets the Lag of each group to length, less the messages up to its position. The
// groups must be sorted by position, and iter must be at the oldest message.
func subtractDelivered(iter *pebbledb.Iterator, groups []*message.Group, length int64) error {
	for _, g := range groups {
		for ; iter.Valid() && idOf(iter.Key()) <= g.Last; iter.Next() {
			length--
		}
		g.Lag = max(length, 0)
	}
	return iter.Error()
}

// countUndelivered sets the Lag of each group to the number of unexpired messages after its
// position. The groups must be sorted by position.
func countUndelivered(iter *pebbledb.Iterator, groups []*message.Group, now int64) error {
	if len(groups) == 0 {
		return nil
	}
	iter.Last()
	unexpired := int64(0)
	for _, g := range slices.Backward(groups) {
		for ; iter.Valid() && idOf(iter.Key()) > g.Last; iter.Prev() {
			m, err := iterMeta(iter)
			if err != nil {
				return err
			}
			if m.expires > now {
				unexpired++
			}
		}
		g.Lag = unexpired
	}
	return iter.Error()
}
