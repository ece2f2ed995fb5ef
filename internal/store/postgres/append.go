package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// These statements call append_v2. The last column exists only so that appendWithItemsSQL can call
// write_items_v1 if any entry was stored. Its value is ignored.
const (
	fromAppend = ` FROM gopush.append_v2($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14,
		$15, $16, $17, $18, $19, $20, $21, $22)`
	appendSQL          = "SELECT *, NULL" + fromAppend
	appendWithItemsSQL = `SELECT *, CASE WHEN 0 < ANY (stored)
		THEN gopush.write_items_v1($23, $24, $25, $26, $27, $1) END` + fromAppend
)

// Append implements store.Store. All keys share one commit.
func (s *Store) Append(ctx context.Context, entries []store.Entry) []error {
	return s.append(ctx, entries, appendSQL)
}

// AppendWithItems implements store.ItemAppender.
func (s *Store) AppendWithItems(ctx context.Context, entries []store.Entry, items []store.Item) []error {
	return s.append(ctx, entries, appendWithItemsSQL, itemArgs(items)...)
}

// append runs sql, which is appendSQL or appendWithItemsSQL, and returns one error for each entry.
// extra holds the values of the parameters that follow those of append_v2.
func (s *Store) append(ctx context.Context, entries []store.Entry, sql string, extra ...any) []error {
	if len(entries) == 0 {
		return nil
	}
	now := s.now()
	call := newAppendCall(entries, int(s.maxStored.Load()), now)
	window := time.Duration(s.idempotencyWindow.Load()).Milliseconds()
	var r appendReply
	scan := pg.Into(&r.stored, &r.prevs, &r.lockedOutBy, &r.originals, nil)
	if err := s.db.Write(ctx, scan, sql, append(call.args(now, now+window), extra...)...); err != nil {
		return slices.Repeat([]error{fmt.Errorf("append: %w", err)}, len(entries))
	}
	results := make([]error, len(entries))
	for k := range call.keys {
		r.resolveKey(call, k, results)
	}
	return results
}

// appendReply holds the OUT parameters of append_v2. They are documented in
// sql/revised/51-append.sql.
type appendReply struct {
	stored                        []int32
	prevs, lockedOutBy, originals []int64
}

// wrongKind is the element of appendReply.stored if a key's first entry does not fit its kind.
const wrongKind = -1

// resolveKey sets the results for the entries of the call's key number k.
func (r *appendReply) resolveKey(call *appendCall, k int, results []error) {
	start, end := call.span(k)
	firstRefused := start + max(int(r.stored[k]), 0)
	if firstRefused > start {
		call.entry(start).Prev = r.prevs[k]
	}
	for i := firstRefused; i < end; i++ {
		e, result := call.entry(i), &results[call.order[i]]
		twin, hasTwin := call.firstUse(i)
		switch {
		case r.lockedOutBy[k] > 0:
			*result = fmt.Errorf("append %d to %q: %w", e.ID, e.Key, &store.OwnedError{Epoch: r.lockedOutBy[k]})
		case r.originals != nil && r.originals[i] > 0:
			*result = &store.DuplicateError{ID: r.originals[i]}
		case hasTwin && twin < firstRefused:
			*result = &store.DuplicateError{ID: call.entry(twin).ID}
		case i == start && r.stored[k] == wrongKind:
			*result = e.StreamError()
		default:
			*result = fmt.Errorf("append %d after %d to %q: %w", e.ID, e.Prev, e.Key, store.ErrOrder)
		}
	}
}
