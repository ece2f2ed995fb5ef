package versions

import "context"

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

// skipTombstones is like store.Versions.SkipReplaced for the IDs that the holes name.
func (s *Service) skipTombstones(ctx context.Context, key string, holes []hole) ([]int64, error) {
	ids := missingIDs(holes)
	known, err := s.getTombstones(ctx, key, ids)
	for i := 0; i < len(ids) && err == nil; i++ {
		ids[i], err = s.skip(ctx, key, known, ids[i], holes[i].floor)
	}
	return ids, err
}
