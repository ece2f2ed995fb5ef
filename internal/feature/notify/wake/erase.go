package wake

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"gopush/internal/feature/notify"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
)

// Many users share a record or an item of deadlines. Two erasures may both read such an item, and
// the later write would then undo the earlier one. So each write leaves out all erased users. Every
// node knows of an erasure before its steps begin.

// EraseKey deletes what is recorded about the wake-ups for the messages of key up to the ID "last".
func (s *Service) EraseKey(ctx context.Context, key string, last int64) error {
	// In the name of a record, the message's ID follows another ID.
	for kind, offset := range map[string]int{"results": 0, "records": idBytes, "bounds": idBytes} {
		isOld := func(it *store.Item) bool {
			return idAt(strings.TrimPrefix(it.Name[len(key)+1:], withoutUser), offset) <= last
		}
		if _, err := itemsearch.Delete(ctx, s.cfg.Store, spanOfKind(kind, key), nil, isOld); err != nil {
			return err
		}
	}
	return nil
}

const (
	idBytes = 8
	// withoutUser precedes the ID in the names of those results that name no user.
	withoutUser = "\xff"
)

// idAt returns the message ID at an offset of an item's name, or 0 if the name is too short.
func idAt(name string, offset int) int64 {
	if len(name) < offset+idBytes {
		return 0
	}
	return int64(binary.BigEndian.Uint64([]byte(name[offset : offset+idBytes])))
}

// EraseUsers removes users from the records and results of the wake-ups in key. The map has, for
// each user, the ID of the last message that the erasure concerns. The error may be
// itemsearch.ErrTooLong.
func (s *Service) EraseUsers(ctx context.Context, key string, erased map[string]int64, b *itemsearch.Budget) error {
	search := recordSearch{key: key, users: slices.Sorted(maps.Keys(erased)), budget: b}
	err := s.searchRecords(ctx, search, func(items []store.Item) error { return s.eraseFromRecords(ctx, key, erased, items) })
	if err != nil {
		return err
	}
	return s.eraseResults(ctx, search, erased)
}

func (s *Service) eraseFromRecords(ctx context.Context, key string, erased map[string]int64, items []store.Item) error {
	var changed, obsolete []store.Item
	for _, it := range items {
		var r Record
		isErased := func(user string) bool { return r.Message <= erased[user] }
		if json.Unmarshal(it.Value, &r) != nil || !slices.ContainsFunc(r.Users, isErased) {
			continue
		}
		first, last := slices.Min(r.Users), slices.Max(r.Users)
		r.Users = slices.DeleteFunc(r.Users, func(user string) bool {
			return isErased(user) || s.cfg.WasErased != nil && s.cfg.WasErased(user, r.Time)
		})
		if !slices.Contains(r.Users, first) || !slices.Contains(r.Users, last) {
			obsolete = append(obsolete, store.Item{Set: notify.SetOf("bounds", key), Name: it.Name})
		}
		if len(r.Users) == 0 {
			obsolete = append(obsolete, it)
			continue
		}
		it.Value, _ = json.Marshal(r) // A Record can always be encoded.
		changed = append(changed, it)
	}
	// The bounds are deleted before the records are changed. After a failure, a repeated erasure
	// finds the bounds only through a record that still names the user.
	if err := s.deleteAny(ctx, obsolete); err != nil || len(changed) == 0 {
		return err
	}
	return s.cfg.Store.PutItems(store.WithReserve(ctx), changed)
}

// eraseResults deletes the results of the erased users. Results are ordered by message and then by
// user, so after each short page it skips to the next name that may belong to such a user.
func (s *Service) eraseResults(ctx context.Context, q recordSearch, erased map[string]int64) error {
	const pageItems = 32
	span := spanOfKind("results", q.key)
	span.To = span.From + withoutUser
	parse := func(name string) (id int64, user string) {
		user = name[min(len(name), len(q.key)+1+idBytes):]
		return idAt(name, len(q.key)+1), user[:max(strings.LastIndexByte(user, 0), 0)]
	}
	for {
		items, err := s.cfg.Store.ListItems(ctx, span.Set, span.From, span.To, pageItems)
		if err != nil || len(items) == 0 {
			return err
		}
		left := q.budget.Spend(items)
		lastName := items[len(items)-1].Name
		err = s.deleteAny(ctx, slices.DeleteFunc(items, func(it store.Item) bool {
			id, user := parse(it.Name)
			return id > erased[user]
		}))
		if err != nil || len(items) < pageItems {
			return err
		}
		if left <= 0 {
			return itemsearch.ErrTooLong
		}
		id, user := parse(lastName)
		next := notify.NameOf(q.key, id+1)
		if at, _ := slices.BinarySearch(q.users, user); at < len(q.users) {
			next = notify.NameOf(q.key, id) + q.users[at]
		}
		span.From = max(next, store.NameAfter(lastName))
	}
}

// EraseDeadlines deletes the deadlines for which isErased is true. They are ordered by time, so it
// must read them all. The error may be itemsearch.ErrTooLong.
func (s *Service) EraseDeadlines(ctx context.Context, isErased func(message.Deadline) bool, b *itemsearch.Budget) error {
	return itemsearch.EachPage(ctx, s.cfg.Store, store.Span{Set: DeadlineSet}, b, func(items []store.Item) error {
		for _, it := range items {
			if err := s.eraseFromItem(ctx, it, isErased); err != nil {
				return err
			}
		}
		return nil
	})
}

// eraseFromItem removes deadlines from an item. If the leader has just deleted the item, it handles
// the other deadlines again, which wakes nobody twice.
func (s *Service) eraseFromItem(ctx context.Context, it store.Item, isErased func(message.Deadline) bool) error {
	misses, deadlines, _ := decodeDeadlines(it.Value) // The leader reports a malformed item.
	if !slices.ContainsFunc(deadlines, isErased) {
		return nil
	}
	deadlines = slices.DeleteFunc(deadlines, func(d message.Deadline) bool {
		return isErased(d) || s.cfg.WasKeyErased != nil && s.cfg.WasKeyErased(d.Key, message.IDTime(d.ID))
	})
	if len(deadlines) == 0 {
		return s.cfg.Store.DeleteItems(ctx, []store.Item{it})
	}
	it.Value = encodeDeadlines(misses, deadlines)
	return s.cfg.Store.PutItems(store.WithReserve(ctx), []store.Item{it})
}

func (s *Service) deleteAny(ctx context.Context, items []store.Item) error {
	if len(items) == 0 {
		return nil
	}
	return s.cfg.Store.DeleteItems(ctx, items)
}
