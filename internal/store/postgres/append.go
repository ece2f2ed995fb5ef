package postgres

import (
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// These statements call append_v2 or append_versions_v1. The last column exists only so that a
// statement can call write_items_v1 if any entry was stored. Its value is ignored.
const (
	appendParameters = "$1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20, $21"

	fromAppend         = " FROM gopush.append_v2(" + appendParameters + ", $22)"
	appendSQL          = "SELECT *, NULL" + fromAppend
	appendWithItemsSQL = `SELECT *, CASE WHEN 0 < ANY (stored)
		THEN gopush.write_items_v1($23, $24, $25, $26, $27, $1) END` + fromAppend

	fromAppendVersions         = " FROM gopush.append_versions_v1(" + appendParameters + ")"
	appendVersionsSQL          = "SELECT *, NULL" + fromAppendVersions
	appendVersionsWithItemsSQL = `SELECT *, CASE WHEN 0 < ANY (stored)
		THEN gopush.write_items_v1($22, $23, $24, $25, $26, $1) END` + fromAppendVersions
)

// Append implements store.Store. The keys share one commit for each callKind.
func (s *Store) Append(ctx context.Context, entries []store.Entry) []error {
	return s.AppendWithItems(ctx, entries, nil)
}

// callKind is a set of flags. Keys whose entries differ in them need separate calls.
type callKind uint8

const (
	withVersions callKind = 1 << iota // the call is for append_versions_v1
	// A call takes one expiry for all its idempotency keys. With this flag, that is the end of the
	// whole idempotency window, and otherwise of the window for brief idempotency keys.
	withWholeWindow

	callKinds
)

// AppendWithItems implements store.ItemAppender.
func (s *Store) AppendWithItems(ctx context.Context, entries []store.Entry, items []store.Item) []error {
	// Only brief idempotency keys are worth a further commit.
	var common callKind
	if !slices.ContainsFunc(entries, func(e store.Entry) bool { return message.IsBriefIdemKey(e.IdemKey) }) {
		common = withWholeWindow
	}
	kinds := map[string]callKind{}
	for i := range entries {
		e := &entries[i]
		if e.Replaces {
			kinds[e.Key] |= withVersions
		}
		if common == 0 && len(e.IdemKey) > 0 && !message.IsBriefIdemKey(e.IdemKey) {
			kinds[e.Key] |= withWholeWindow
		}
	}
	var orders [callKinds][]int
	for i := range entries {
		kind := common | kinds[entries[i].Key]
		orders[kind] = append(orders[kind], i)
	}

	results := make([]error, len(entries))
	for kind := range callKinds {
		if len(orders[kind]) == 0 {
			continue
		}
		window := time.Duration(s.idempotencyWindow.Load())
		if kind&withWholeWindow == 0 {
			window = min(window, message.BriefIdemWindow)
		}
		call := &appendCall{entries: entries, order: orders[kind], hasVersions: kind&withVersions != 0}
		s.append(ctx, call, window, items, results)
	}
	return results
}

// append stores the entries of call in one commit, and sets their results. Their idempotency keys
// last for the given window.
func (s *Store) append(ctx context.Context, call *appendCall, window time.Duration, items []store.Item, results []error) {
	now := s.now()
	call.build(int(s.maxStored.Load()), &s.sparing, now)
	var r appendReply
	sql, sqlWithItems, args := appendSQL, appendWithItemsSQL, call.args(now, now+window.Milliseconds())
	columns := []any{&r.stored, &r.prevs, &r.lockedOutBy, &r.originals, nil}
	if call.hasVersions {
		sql, sqlWithItems = appendVersionsSQL, appendVersionsWithItemsSQL
		columns = slices.Insert(columns, len(columns)-1, any(&r.replaced))
	}
	if len(items) > 0 {
		sql, args = sqlWithItems, append(args, itemArgs(items)...)
	}
	if err := s.db.Write(pg.ForPush(ctx), pg.Into(columns...), sql, args...); err != nil {
		for _, i := range call.order {
			results[i] = fmt.Errorf("append: %w", err)
		}
		return
	}
	for k := range call.keys {
		r.resolveKey(call, k, results)
		if start, _ := call.span(k); r.stored[k] > 0 {
			s.sparing.Note(call.entry(start).Key, 0)
		}
	}
	for v := range slices.Chunk(r.prevs[len(call.keys):], 2) {
		s.sparing.Note(string(call.keys[v[0]-1]), int(v[1]))
	}
	for v := range slices.Chunk(r.replaced, 3) {
		call.entry(int(v[0]) - 1).Replaced = store.Version{ID: v[1], First: v[2]}
	}
}

// appendReply holds the OUT parameters of append_v2. They are documented in
// sql/14-append.revised.sql.
type appendReply struct {
	stored                        []int32
	prevs, lockedOutBy, originals []int64
	replaced                      []int64 // only from append_versions_v1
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
