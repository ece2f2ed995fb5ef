package versions

import (
	"context"
	"slices"

	"gopush/internal/base/promise"
	"gopush/internal/message"
)

// A hole is a place in a page where messages are missing.
type hole struct {
	floor int64            // the ID before the hole
	next  *message.Message // the message after the hole, whose Prev is missing
}

func missingIDs(holes []hole) []int64 {
	ids := make([]int64, len(holes))
	for i, h := range holes {
		ids[i] = h.next.Prev
	}
	return ids
}

// SkipReplaced lowers the field Prev of the messages so that it skips replaced messages. The
// argument "found" holds the stored messages of key after the given ID, oldest first.
func (s *Service) SkipReplaced(ctx context.Context, key string, found []message.Message, after int64) error {
	var holes []hole
	for i, floor := 0, after; i < len(found); i, floor = i+1, found[i].ID {
		if found[i].Prev > floor {
			holes = append(holes, hole{floor, &found[i]})
		}
	}
	// One hole can contain both replacements that the store has recorded and replacements that are
	// recorded in items, in any order.
	for len(holes) > 0 {
		skipped, err := s.cfg.Store.SkipReplaced(ctx, key, missingIDs(holes))
		if err != nil {
			return err
		}
		holes = narrow(holes, skipped)
		if len(holes) == 0 {
			break
		}
		skipped, err = s.skipTombstones(ctx, key, holes)
		if err != nil || slices.Equal(skipped, missingIDs(holes)) {
			return err
		}
		holes = narrow(holes, skipped)
	}
	return nil
}

// narrow gives the message after each hole a new Prev, and returns the holes that remain.
func narrow(holes []hole, prevs []int64) (remaining []hole) {
	for i, h := range holes {
		if !promise.LossesBesideVersions.IsKept() && prevs[i] < h.next.Prev {
			prevs[i] = h.floor
		}
		h.next.Prev = prevs[i]
		if prevs[i] > h.floor {
			remaining = append(remaining, h)
		}
	}
	return remaining
}

// IsReplaced reports whether a later version has replaced the message with the given ID.
func (s *Service) IsReplaced(ctx context.Context, key string, id int64) (bool, error) {
	next := []message.Message{{Prev: id}}
	if err := s.SkipReplaced(ctx, key, next, id-1); err != nil || next[0].Prev < id {
		return err == nil, err
	}
	// The store may have forgotten the range of replaced IDs (store.Run), but may still find the
	// current version by this ID.
	current, err := s.read(ctx, key, id)
	return current != nil && current.ID != id, err
}
