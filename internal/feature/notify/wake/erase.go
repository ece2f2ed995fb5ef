package wake

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/feature/notify"
	"gopush/internal/message"
	"gopush/internal/store"
)

// Many users share a record or an item of deadlines. Two erasures may both read such an item, and
// the later write would then undo the earlier one. So each write leaves out all erased users. Every
// node knows of an erasure before its steps begin.

const (
	// eraseTime limits the time for which EraseUser searches. The records of large and busy rooms
	// can be too many to read within a request.
	eraseTime = 4 * time.Second
	// erasePage is the number of items that EraseUser reads at once, for each of eraseKeys keys.
	erasePage, eraseKeys = 128, 32
)

// EraseUser removes user from the records and results of the wake-ups in the given keys. It stops
// without an error after a few seconds. What it has not reached by then expires within Retention.
func (s *Service) EraseUser(ctx context.Context, user string, keys []string) error {
	end := time.Now().Add(eraseTime)
	err := parallel.Each(len(keys), eraseKeys, func(i int) error {
		found := false
		err := s.eachPage(ctx, "records", keys[i], end, func(items []store.Item) error {
			found = true
			return s.eraseFromRecords(ctx, user, items)
		})
		if err != nil || !found { // A key without records has no results.
			return err
		}
		return s.eachPage(ctx, "results", keys[i], end, func(items []store.Item) error {
			userAt := len(notify.NameOf(keys[i], 0))
			return s.deleteAny(ctx, slices.DeleteFunc(items, func(it store.Item) bool {
				return !strings.HasPrefix(it.Name[min(userAt, len(it.Name)):], user+"\x00")
			}))
		})
	})
	if err != nil {
		return fmt.Errorf("remove the user from wake-ups: %w", err)
	}
	return nil
}

// EraseKeys deletes the records, results and deadlines of keys that have been deleted. It must read
// all deadlines for that, and has a time limit like EraseUser. The deadlines that it has not
// reached wake nobody, and are deleted when they are due.
func (s *Service) EraseKeys(ctx context.Context, keys []string) error {
	end := time.Now().Add(eraseTime / 2)
	for _, key := range keys {
		for _, kind := range []string{"records", "results"} {
			if err := s.eachPage(ctx, kind, key, end, func(items []store.Item) error { return s.deleteAny(ctx, items) }); err != nil {
				return fmt.Errorf("delete the wake-ups of a key: %w", err)
			}
		}
	}
	// Deadlines with a higher ID may belong to pushes after the deletion.
	last := message.IDAt(s.cfg.Now())
	isErased := func(d message.Deadline) bool { return d.ID <= last && slices.Contains(keys, d.Key) }
	for from := ""; len(keys) > 0 && time.Now().Before(end); {
		items, err := s.cfg.Store.ListItems(ctx, DeadlineSet, from, "", erasePage)
		for i := 0; i < len(items) && err == nil; i++ {
			err = s.eraseDeadlines(ctx, items[i], isErased)
		}
		if err != nil {
			return fmt.Errorf("delete the deadlines of a key: %w", err)
		}
		if len(items) < erasePage {
			break
		}
		from = store.NameAfter(items[len(items)-1].Name)
	}
	return nil
}

// eraseDeadlines removes deadlines from an item. If the leader has just deleted the item, it
// handles the other deadlines again, which wakes nobody twice.
func (s *Service) eraseDeadlines(ctx context.Context, it store.Item, isErased func(message.Deadline) bool) error {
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

// eachPage calls visit with the items of the given kind that belong to key, until the time "end".
func (s *Service) eachPage(ctx context.Context, kind, key string, end time.Time, visit func([]store.Item) error) error {
	for from := key + "\x00"; time.Now().Before(end); {
		items, err := s.cfg.Store.ListItems(ctx, notify.SetOf(kind, key), from, key+"\x01", erasePage)
		if err != nil || len(items) == 0 {
			return err
		}
		from = store.NameAfter(items[len(items)-1].Name)
		if err := visit(items); err != nil || len(items) < erasePage {
			return err
		}
	}
	return nil
}

func (s *Service) eraseFromRecords(ctx context.Context, user string, items []store.Item) error {
	var changed, emptied []store.Item
	for _, it := range items {
		var r Record
		if json.Unmarshal(it.Value, &r) != nil || !slices.Contains(r.Users, user) {
			continue
		}
		r.Users = slices.DeleteFunc(r.Users, func(other string) bool {
			return other == user || s.cfg.WasErased != nil && s.cfg.WasErased(other, r.Time)
		})
		if len(r.Users) == 0 {
			emptied = append(emptied, it)
			continue
		}
		it.Value, _ = json.Marshal(r) // A Record can always be encoded.
		changed = append(changed, it)
	}
	if len(changed) > 0 {
		if err := s.cfg.Store.PutItems(store.WithReserve(ctx), changed); err != nil {
			return err
		}
	}
	return s.deleteAny(ctx, emptied)
}

func (s *Service) deleteAny(ctx context.Context, items []store.Item) error {
	if len(items) == 0 {
		return nil
	}
	return s.cfg.Store.DeleteItems(ctx, items)
}
