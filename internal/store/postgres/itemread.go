package postgres

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// GetItems implements store.Items.
func (s *itemStore) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	found := make([]*store.Item, len(names))
	const sql = "SELECT " + numberedItemSQL + " i FROM (SELECT *, ''::bytea AS name FROM gopush.get_items_v1($2, $3, $4)) i" + withTermCheck
	err := s.owner.db.Read(ctx, scanNumbered(func(index int, packed []byte) {
		it := unpackItem(set, packed)
		it.Name = names[index]
		found[index] = &it
	}), sql, []byte(set), toBytes(names), s.owner.now())
	if err != nil {
		return nil, fmt.Errorf("get items: %w", err)
	}
	return found, nil
}

// packedItemSQL encodes the item i as one column, for unpackItem. Idle nodes poll for items,
// and behind a pooler, the server describes each column even if there are no rows.
const packedItemSQL = "int8send(i.version) || int8send(i.expires) || int4send(length(i.name)) || i.name || i.value"

// numberedItemSQL puts the index of the item's name or span before packedItemSQL.
const numberedItemSQL = "int4send(i.n::integer - 1) || " + packedItemSQL

// scanNumbered returns a scan function for the results of numberedItemSQL.
func scanNumbered(use func(index int, packed []byte)) func(pgx.Rows) error {
	return func(row pgx.Rows) error {
		var numbered []byte
		if err := row.Scan(&numbered); err != nil {
			return err
		}
		use(int(binary.BigEndian.Uint32(numbered)), numbered[4:])
		return nil
	}
}

// unpackItem decodes a result of packedItemSQL. The item's value shares the memory of packed.
func unpackItem(set string, packed []byte) store.Item {
	const nameStart = 8 + 8 + 4
	valueStart := nameStart + int(binary.BigEndian.Uint32(packed[16:]))
	it := store.Item{
		Set: set, Name: string(packed[nameStart:valueStart]),
		Version: int64(binary.BigEndian.Uint64(packed)),
		Expires: store.ItemExpiry(int64(binary.BigEndian.Uint64(packed[8:]))),
	}
	if valueStart < len(packed) {
		it.Value = packed[valueStart:]
	}
	return it
}

// ListItems implements store.Items.
func (s *itemStore) ListItems(ctx context.Context, set, from, to string, limit int) (found []store.Item, err error) {
	const sql = "SELECT " + packedItemSQL + " i FROM gopush.list_items_v1($2, $3, nullif($4, ''::bytea), nullif($5::bigint, 0), $6) i" + withTermCheck
	if span := (store.Span{Set: set, From: from, To: to, Limit: limit}); isPoll(span) {
		lists, err := s.pollItems(ctx, []store.Span{span})
		return slices.Concat(lists...), err
	}
	err = s.owner.db.Read(ctx, func(row pgx.Rows) error {
		var packed []byte
		if err := row.Scan(&packed); err != nil {
			return err
		}
		found = append(found, unpackItem(set, packed))
		return nil
	}, sql, []byte(set), []byte(from), []byte(to), max(limit, 0), s.owner.now())
	if err != nil {
		return nil, fmt.Errorf("list items: %w", err)
	}
	return found, nil
}

// ReadItems implements store.Items.
func (s *itemStore) ReadItems(ctx context.Context, spans []store.Span) ([][]store.Item, error) {
	if len(spans) == 0 {
		return nil, nil
	}
	if !slices.ContainsFunc(spans, func(span store.Span) bool { return !isPoll(span) }) {
		return s.pollItems(ctx, spans)
	}
	found := make([][]store.Item, len(spans))
	const sql = "SELECT " + numberedItemSQL + " i FROM gopush.read_items_v1($2, $3, $4, $5, $6) i" + withTermCheck
	err := s.owner.db.Read(ctx, scanNumbered(func(index int, packed []byte) {
		found[index] = append(found[index], unpackItem(spans[index].Set, packed))
	}), sql, s.spanArgs(spans)...)
	if err != nil {
		return nil, fmt.Errorf("read items: %w", err)
	}
	return found, nil
}

// spanArgs returns the arguments of read_items_v1.
func (s *itemStore) spanArgs(spans []store.Span) []any {
	var sets, starts, ends [][]byte
	var limits []int64
	for _, span := range spans {
		sets = append(sets, []byte(span.Set))
		starts = append(starts, []byte(span.From))
		ends = append(ends, []byte(span.To))
		limits = append(limits, int64(max(span.Limit, 0)))
	}
	return []any{sets, starts, ends, limits, s.owner.now()}
}

// CountItems implements store.Items.
func (s *itemStore) CountItems(ctx context.Context, set string) (n int, err error) {
	if err := s.owner.db.Read(ctx, pg.Into(&n), `SELECT gopush.count_items_v1($1, $2)`, []byte(set), s.owner.now()); err != nil {
		return 0, fmt.Errorf("count items: %w", err)
	}
	return n, nil
}

// scanItem reads a row whose columns 2 to 4 are the version, the value and the expiry of an item.
// It stores the other columns in first and more.
func scanItem(row pgx.Rows, first any, more ...any) (it store.Item, err error) {
	var expires int64
	err = row.Scan(append([]any{first, &it.Version, &it.Value, &expires}, more...)...)
	it.Expires = store.ItemExpiry(expires)
	if len(it.Value) == 0 {
		it.Value = nil
	}
	return it, err
}
