package wake

import (
	"context"
	"slices"
	"strings"

	"gopush/internal/feature/notify"
	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
)

// A wake-up of a large audience has many records, and their names do not show which users they
// have. So each large record has a second, small item of the same name, its bounds, with the first
// and the last of its users. A search for users skips the records whose bounds exclude them. It
// reads every record without bounds, so these items may be missing.

const (
	minBoundedUsers = 64
	boundsSeparator = "\xff" // UTF-8 has no such byte.
)

// appendBounds appends the bounds of r to dst if r needs any. The argument "record" is r's item.
func (r *Record) appendBounds(dst []store.Item, record *store.Item) []store.Item {
	// If r.part is empty, the item's name does not depend on the users. A record with other users
	// could then overwrite the item, and the bounds would be wrong.
	if r.part == "" || len(r.Users) < minBoundedUsers {
		return dst
	}
	value := []byte(slices.Min(r.Users) + boundsSeparator + slices.Max(r.Users))
	return append(dst, store.Item{Set: notify.SetOf("bounds", r.Key), Name: record.Name, Value: value, Expires: record.Expires})
}

func parseBounds(it *store.Item) (first, last string) {
	first, last, _ = strings.Cut(string(it.Value), boundsSeparator)
	return first, last
}

// spanOfKind selects the items of the given kind that belong to key.
func spanOfKind(kind, key string) store.Span {
	return store.Span{Set: notify.SetOf(kind, key), From: key + "\x00", To: key + "\x01"}
}

// A recordSearch selects the records of a key that may name certain users.
type recordSearch struct {
	key    string
	from   int64    // see recordSpan
	users  []string // sorted
	budget *itemsearch.Budget
}

// searchRecords passes the selected records to visit, in pages and in the order of their names.
func (s *Service) searchRecords(ctx context.Context, q recordSearch, visit func([]store.Item) error) error {
	rest := recordSpan(q.key, q.from, 1)
	bounds := store.Span{Set: notify.SetOf("bounds", q.key), From: rest.From, To: rest.To}
	err := itemsearch.EachPage(ctx, s.cfg.Store, bounds, q.budget, func(items []store.Item) error {
		var gaps []store.Span // between the records that can be skipped
		for i := range items {
			first, last := parseBounds(&items[i])
			if at, _ := slices.BinarySearch(q.users, first); at == len(q.users) || q.users[at] > last {
				gaps = append(gaps, store.Span{Set: rest.Set, From: rest.From, To: items[i].Name, Limit: 1})
				rest.From = store.NameAfter(items[i].Name)
			}
		}
		return s.readGaps(ctx, gaps, q.budget, visit)
	})
	if err != nil {
		return err
	}
	return itemsearch.EachPage(ctx, s.cfg.Store, rest, q.budget, visit)
}

// readGaps passes the items of gaps to visit. Most gaps are empty, so it reads the first items of
// many gaps at once.
func (s *Service) readGaps(ctx context.Context, gaps []store.Span, b *itemsearch.Budget, visit func([]store.Item) error) error {
	const gapsPerRead = 64
	for gaps := range slices.Chunk(gaps, gapsPerRead) {
		found, err := s.cfg.Store.ReadItems(ctx, gaps)
		if err != nil {
			return err
		}
		for i, first := range found {
			if len(first) == 0 {
				continue
			}
			if b.Spend(first) <= 0 {
				return itemsearch.ErrTooLong
			}
			gaps[i].From = store.NameAfter(first[0].Name)
			if err := visit(first); err != nil {
				return err
			}
			if err := itemsearch.EachPage(ctx, s.cfg.Store, gaps[i], b, visit); err != nil {
				return err
			}
		}
	}
	return nil
}
