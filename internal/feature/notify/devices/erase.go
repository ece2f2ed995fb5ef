package devices

import (
	"context"
	"slices"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
)

// EraseUser deletes the phones and subscriptions that user has registered up to the given time, and
// all other items about them.
func (s *Service) EraseUser(ctx context.Context, user string, until time.Time) error {
	phones, err := s.registry.phonesOf(ctx, user)
	if err != nil {
		return err
	}
	browsers, err := s.browsersOf(ctx, user)
	if err != nil {
		return err
	}
	old := slices.DeleteFunc(slices.Concat(phones, browsers), func(d *Device) bool { return d.Renewed > until.UnixMilli() })
	for page := range slices.Chunk(old, pageSize) {
		if err := s.registry.remove(ctx, page...); err != nil {
			return err
		}
	}
	// See phones.go and membership.go for the names and the versions.
	for kind, version := range map[string]int64{"i": until.UnixMilli(), "u": until.UnixMilli(), "m": until.UnixMicro()} {
		isOld := func(it *store.Item) bool { return it.Version <= version }
		if _, err := itemsearch.Delete(ctx, s.registry.items, prefixSpan(phoneSet, kind+UserID(user)), nil, isOld); err != nil {
			return err
		}
	}
	return nil
}
