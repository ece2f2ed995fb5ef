package versions

import (
	"context"

	"gopush/internal/base/promise"
	"gopush/internal/message"
)

// tombstones maps the ID of a replaced message to the field prev of its record. It maps the ID of a
// message that is known not to be replaced to itself.
type tombstones map[int64]int64

func (t tombstones) add(r record) {
	if r.isReplaced {
		t[r.id] = r.prev
	}
}

func (s *Service) getTombstones(ctx context.Context, key string, ids []int64) (tombstones, error) {
	known := make(tombstones, len(ids))
	for _, id := range ids {
		known[id] = id
	}
	records, err := s.getRecords(ctx, key, ids)
	for _, r := range records {
		known.add(r)
	}
	return known, err
}

// skip follows tombstones from id, and returns the first ID that has none or is not above floor.
// The messages on the way were all stored at one time, so the key's limit bounds their number.
func (s *Service) skip(ctx context.Context, key string, known tombstones, id, floor int64) (int64, error) {
	const maxPage = 1024
	for page := 1; id > floor; id = known[id] {
		if _, isKnown := known[id]; !isKnown {
			items, err := s.cfg.Store.ListItems(ctx, setOf(key), recordName(id), recordName(floor), page)
			if err != nil {
				return id, err
			}
			known[id], page = id, min(4*page, maxPage)
			for i := range items {
				r, _ := parseRecord(&items[i])
				known.add(r)
			}
		}
		if known[id] == id {
			break
		}
	}
	return id, nil
}

// SkipReplaced lowers the field Prev of the messages so that it skips replaced messages. The
// argument "found" holds the stored messages of key after the given ID, oldest first.
func (s *Service) SkipReplaced(ctx context.Context, key string, found []message.Message, after int64) error {
	var missing []int64
	for i, floor := 0, after; i < len(found); i, floor = i+1, found[i].ID {
		if found[i].Prev > floor {
			missing = append(missing, found[i].Prev)
		}
	}
	known, err := s.getTombstones(ctx, key, missing)
	for i, floor := 0, after; i < len(found) && err == nil; i, floor = i+1, found[i].ID {
		m := &found[i]
		if !promise.LossesBesideVersions.IsKept() && known[m.Prev] != m.Prev {
			m.Prev = min(m.Prev, floor)
		}
		m.Prev, err = s.skip(ctx, key, known, m.Prev, floor)
	}
	return err
}

// IsReplaced reports whether a later version has replaced the message with the given ID.
func (s *Service) IsReplaced(ctx context.Context, key string, id int64) (bool, error) {
	known, err := s.getTombstones(ctx, key, []int64{id})
	return known[id] != id, err
}
