package postgres

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"gopush/internal/store"
)

// Large reads must not delay small ones. So a read with more spans gets a statement of its own, and
// a read with a higher limit shares its statement only with others of its kind. Most of these find
// few items, for example when each key of a user is erased.
const maxSharedSpans, maxSharedLimit = 64, 256

// GetItems implements store.Items.
func (s *itemStore) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	lists, err := s.ReadItems(ctx, column(names, func(name string) store.Span { return store.SpanOf(set, name) }))
	if err != nil {
		return nil, err
	}
	found := make([]*store.Item, len(names))
	for i, list := range lists {
		if len(list) > 0 {
			found[i] = &list[0]
		}
	}
	return found, nil
}

// packedItemSQL encodes the item i as one column, for unpackItem. Idle nodes poll for items,
// and behind a pooler, the server describes each column even if there are no rows.
const packedItemSQL = "int8send(i.version) || int8send(i.expires) || int4send(length(i.name)) || i.name || i.value"

// numberedItemSQL puts the index of the item's span before packedItemSQL.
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
func (s *itemStore) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	lists, err := s.ReadItems(ctx, []store.Span{{Set: set, From: from, To: to, Limit: limit}})
	if err != nil {
		return nil, err
	}
	return lists[0], nil
}

// ReadItems implements store.Items.
func (s *itemStore) ReadItems(ctx context.Context, spans []store.Span) (found [][]store.Item, err error) {
	isLarge := func(span store.Span) bool { return span.Limit > maxSharedLimit }
	switch {
	case len(spans) == 0:
		return nil, nil
	case !slices.ContainsFunc(spans, func(span store.Span) bool { return !isPoll(span) }):
		return s.pollItems(ctx, spans)
	case len(spans) > maxSharedSpans:
		found, err = s.readSpans(ctx, spans)
	case slices.ContainsFunc(spans, isLarge):
		found, err = s.owner.reads.pages.Do(ctx, slices.Clone(spans))
	default:
		// The statement may outlast this call, so it needs its own copy of the spans.
		found, err = s.owner.reads.spans.Do(ctx, slices.Clone(spans))
	}
	if err != nil {
		return nil, fmt.Errorf("read items: %w", err)
	}
	return found, nil
}

// readSpanLists answers several calls of ReadItems with one statement.
func (s *itemStore) readSpanLists(ctx context.Context, calls [][]store.Span) []store.Result[[][]store.Item] {
	found, err := s.readSpans(ctx, slices.Concat(calls...))
	results := failAll[[][]store.Item](len(calls), err)
	for i, spans := range calls {
		// The copy keeps a caller from holding on to the items of the other calls.
		results[i].Value, found = slices.Clone(found[:len(spans)]), found[len(spans):]
	}
	return results
}

// readSpans returns one list for each span. After an error, the lists may be incomplete.
func (s *itemStore) readSpans(ctx context.Context, spans []store.Span) ([][]store.Item, error) {
	const sql = "SELECT " + numberedItemSQL + " i FROM gopush.read_items_v1($2, $3, $4, $5, $6) i" + withTermCheck
	found := make([][]store.Item, len(spans))
	return found, s.owner.db.Read(ctx, scanNumbered(func(index int, packed []byte) {
		found[index] = append(found[index], unpackItem(spans[index].Set, packed))
	}), sql, s.spanArgs(spans)...)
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
func (s *itemStore) CountItems(ctx context.Context, set string) (int, error) {
	n, err := s.owner.reads.counts.Do(ctx, set)
	if err != nil {
		return 0, fmt.Errorf("count items: %w", err)
	}
	return n, nil
}

// countSets answers several calls of CountItems with one statement.
func (s *itemStore) countSets(ctx context.Context, sets []string) []store.Result[int] {
	const sql = `SELECT gopush.count_items_v1(name, $2) c FROM unnest($1::bytea[]) WITH ORDINALITY s (name, n) ORDER BY n`
	results := make([]store.Result[int], 0, len(sets))
	scan := func(row pgx.Rows) error {
		results = append(results, store.Result[int]{})
		return row.Scan(&results[len(results)-1].Value)
	}
	if err := s.owner.db.Read(ctx, scan, sql, toBytes(sets), s.owner.now()); err != nil {
		return failAll[int](len(sets), err)
	}
	return results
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
