package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Bounds of one call of append.lua, so that other clients of Redis do not wait long. A single entry
// may have more bytes.
const (
	maxCallBytes    = 4 << 20 // of payload and Meta
	maxCallMessages = 256
	maxAppendKeys   = 64
)

// A part holds consecutive entries of one key that are stored in the same call of append.lua. The
// entries of a key are split into several parts if they exceed the limits of one call.
type part struct {
	key            string
	entries        []int // indexes into the slice of entries that was passed to Append
	bytes          int
	followsRefused bool // an earlier entry was not stored, so the script only looks for duplicates
}

// Append implements store.Store.
func (s *messageStore) Append(ctx context.Context, entries []store.Entry) []error {
	results := make([]error, len(entries))
	if len(entries) == 0 {
		return results
	}
	if err := s.redis.checkReady(ctx); err != nil {
		return slices.Repeat([]error{err}, len(entries))
	}
	for parts := splitIntoParts(entries); len(parts) > 0; parts = s.appendFirstParts(ctx, parts, entries, results) {
	}
	return results
}

// appendFirstParts stores the first part (the entries that fit into one script call) of each key.
// It returns the later parts, which still have to be sent.
func (s *messageStore) appendFirstParts(ctx context.Context, parts []part, entries []store.Entry, results []error) (rest []part) {
	first := make([]part, 0, len(parts))
	indexByKey := map[string]int{}
	for _, p := range parts {
		if _, found := indexByKey[p.key]; found {
			rest = append(rest, p)
			continue
		}
		indexByKey[p.key] = len(first)
		first = append(first, p)
	}
	s.appendParts(ctx, first, entries, results)
	for i := range rest {
		before := first[indexByKey[rest[i].key]].entries
		rest[i].applyPreviousResult(results[before[len(before)-1]], entries, results)
	}
	return slices.DeleteFunc(rest, func(p part) bool { return len(p.entries) == 0 })
}

// applyPreviousResult handles a part p whose entries follow an entry of the same key, with the
// result err. If that earlier entry was not stored, no entry of p may be stored either, because
// each names its predecessor as Prev. The function then sets their results to an error and removes
// them from p.
//
// There is one exception. If the earlier entry was a duplicate or out of order, entries with an
// idempotency key stay in p, so that the script can replace their error if they are duplicates.
func (p *part) applyPreviousResult(err error, entries []store.Entry, results []error) {
	if err == nil {
		return
	}
	p.followsRefused = true
	result := errors.Join(store.ErrOrder, errors.New("one before it was not stored"))
	hasIdemKey := func(i int) bool { return len(entries[i].IdemKey) > 0 }
	if d := (*store.DuplicateError)(nil); !errors.As(err, &d) && !errors.Is(err, store.ErrOrder) && !errors.Is(err, message.ErrStream) {
		result = fmt.Errorf("%w: one before it failed: %w", store.ErrUnavailable, err)
		hasIdemKey = func(int) bool { return false }
	}
	p.entries = slices.DeleteFunc(p.entries, func(i int) bool {
		results[i] = result
		return !hasIdemKey(i)
	})
}

// splitIntoParts groups the entries by key, and splits each group into parts that fit into one call
// of append.lua. The entries of each key keep their order.
func splitIntoParts(entries []store.Entry) []part {
	parts, last := make([]part, 0, len(entries)), map[string]int{}
	for i := range entries {
		e := &entries[i]
		at, found := last[e.Key]
		if !found || len(parts[at].entries) == maxCallMessages || parts[at].bytes+e.Size() > maxCallBytes {
			at = len(parts)
			parts, last[e.Key] = append(parts, part{key: e.Key}), at
		}
		parts[at].entries = append(parts[at].entries, i)
		parts[at].bytes += e.Size()
	}
	return parts
}

// appendParts stores the entries of the given parts in one round trip, and writes the outcome of
// each entry to results. Each part must belong to a different key.
func (s *messageStore) appendParts(ctx context.Context, parts []part, entries []store.Entry, results []error) {
	build := func(parts []part) scriptCall { return s.appendCall(parts, entries) }
	replies := s.redis.runMultiKey(ctx, parts, countFittingParts, build)
	for i := range replies {
		r := &replies[i]
		outcome := appendOutcome{err: r.Err}
		if r.Err == nil {
			outcome = parseAppendOutcome(&r.Value)
			outcome.err = s.redis.pool.classifyError(outcome.err)
		}
		outcome.setResults(results, &parts[i], entries)
		if outcome.err == nil && outcome.stored > 0 {
			s.sparing.Note(parts[i].key, outcome.sparedLength)
		}
	}
}

// countFittingParts returns how many leading parts fit into one call of append.lua, at least one.
func countFittingParts(parts []part) int {
	return countFitting(parts, maxCallMessages, func(p *part) (int, int) { return len(p.entries), p.bytes })
}
