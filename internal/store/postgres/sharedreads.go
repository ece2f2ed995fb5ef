package postgres

import (
	"context"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// maxSharedCalls limits the statements that a combiner from initCombiner has in progress. Further
// calls wait, and share the next statement.
const maxSharedCalls = 3

// sharedReads combines the small reads that each client makes for itself, for example for a
// receipt. A connection runs one statement per round trip, so a pool of two connections to a server
// that is 8 ms away could otherwise answer only 250 such reads a second.
type sharedReads struct {
	infos     store.Combiner[string, store.Info]
	unexpired store.Combiner[string, store.Info]
	tokens    store.Combiner[tokenQuery, storedToken]
	hasTokens store.Combiner[string, bool]
	spans     store.Combiner[[]store.Span, [][]store.Item]
	pages     store.Combiner[[]store.Span, [][]store.Item] // for spans with high limits
	counts    store.Combiner[string, int]
	ranges    store.Combiner[message.RangeQuery, message.Excerpt]
}

func (r *sharedReads) init(s *Store) {
	initCombiner(&r.infos, s.readInfos)
	initCombiner(&r.unexpired, s.readUnexpiredInfos)
	initCombiner(&r.tokens, s.readTokens)
	initCombiner(&r.hasTokens, s.findTokens)
	initCombiner(&r.spans, s.readSpanLists)
	initCombiner(&r.pages, s.readSpanLists)
	initCombiner(&r.counts, s.countSets)
	initCombiner(&r.ranges, s.readExcerpts)
}

func initCombiner[Q, A any](c *store.Combiner[Q, A], call func(context.Context, []Q) []store.Result[A]) {
	c.Call, c.Timeout, c.MaxCalls = call, pg.DefaultTimeout, maxSharedCalls
}
