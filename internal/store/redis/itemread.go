package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

var countItemsScript = newReader("items", "countitems")

// maxItemsPerRead is the maximum number of names in one HMGET.
const maxItemsPerRead = 4096

// GetItems implements store.Items.
func (s *itemStore) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	found, now := make([]*store.Item, 0, len(names)), s.now()
	for page := range slices.Chunk(names, maxItemsPerRead) {
		reply, err := s.redis.read(ctx, s.keyspace.name(itemKind, set), func(b rueidis.Builder, name string) rueidis.Completed {
			return b.Hmget().Key(name).Field(page...).Build()
		})
		if err == nil {
			found, err = appendStoredItems(found, set, page, &reply, now)
		}
		if err != nil {
			return nil, fmt.Errorf("get items: %w", err)
		}
	}
	return found, nil
}

// CountItems implements store.Items.
func (s *itemStore) CountItems(ctx context.Context, set string) (int, error) {
	reply, err := s.redis.runScript(ctx, countItemsScript, s.keyspace.itemNames(set), formatTime(s.now()))
	if err != nil {
		return 0, fmt.Errorf("count items: %w", err)
	}
	n, err := reply.AsInt64()
	return int(n), err
}

// The lengths of the numbers that precede the value of an item in Redis.
const (
	itemVersionDigits = 19
	itemExpiryDigits  = 15
	itemHeaderDigits  = itemVersionDigits + itemExpiryDigits
)

var errMalformedItem = fmt.Errorf("%w: redis has a malformed item", store.ErrUnavailable)

// formatItem returns an item as lua/items.lua stores it.
func formatItem(it *store.Item) string {
	return formatID(it.Version) + formatID(it.ExpiresMilli())[itemVersionDigits-itemExpiryDigits:] + string(it.Value)
}

// parseItem is the inverse of formatItem.
func parseItem(set, name, text string) (store.Item, error) {
	if len(text) < itemHeaderDigits {
		return store.Item{}, errMalformedItem
	}
	version, errVersion := parseID(text[:itemVersionDigits])
	expires, errExpires := parseID(text[itemVersionDigits:itemHeaderDigits])
	if errors.Join(errVersion, errExpires) != nil {
		return store.Item{}, errMalformedItem
	}
	value := append([]byte(nil), text[itemHeaderDigits:]...)
	return store.Item{Set: set, Name: name, Version: version, Value: value, Expires: store.ItemExpiry(expires)}, nil
}

// parseStoredItem parses a value of a set's hash. It returns nil if the item is absent or has
// expired.
func parseStoredItem(set, name string, value *rueidis.RedisMessage, now time.Time) (*store.Item, error) {
	if value.IsNil() {
		return nil, nil
	}
	text, err := value.ToString()
	if err != nil {
		return nil, errMalformedItem
	}
	it, err := parseItem(set, name, text)
	if err != nil || it.IsExpired(now) {
		return nil, err
	}
	return &it, nil
}

// appendStoredItems parses the reply of HMGET, and appends one item or nil for each name to dst.
func appendStoredItems(dst []*store.Item, set string, names []string, reply *rueidis.RedisMessage, now time.Time) ([]*store.Item, error) {
	values, err := reply.ToArray()
	if err != nil || len(values) != len(names) {
		return nil, errMalformedItem
	}
	for i := range values {
		it, err := parseStoredItem(set, names[i], &values[i], now)
		if err != nil {
			return nil, err
		}
		dst = append(dst, it)
	}
	return dst, nil
}
