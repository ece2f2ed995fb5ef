package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/internal/store"
)

const (
	// maxFronts limits the number of cached fronts. When the cache is full, a new front evicts a
	// random one.
	maxFronts = 1024
	// frontLifetime is how long a front is carried forward. After that time, a poll scans its whole
	// range, and so finds rows that an operator has copied into the table.
	frontLifetime = 10 * time.Minute
	// A poll reads all rows that its set has got since the front's snapshot. So it asks for a new
	// snapshot after snapshotRenewal, and does not use one that is older than maxSnapshotAge.
	// Asking every time would add to the traffic of an idle node.
	snapshotRenewal, maxSnapshotAge = 5 * time.Second, time.Minute
)

// A front records where the first item of a range of names was in some snapshot, so that a later
// poll can start there. That poll skips the deleted rows that an earlier one has already scanned.
// This keeps a queue cheap while a long transaction, such as a dump, prevents VACUUM from removing
// those rows.
type front struct {
	from             string // the start of the range
	head             []byte // the result of find_front_v2; nil if the range was empty
	snapshot, server string // both are empty if nothing is known
	created, renewed time.Time
}

// A frontKey identifies a range by its end, because the polls of a queue begin at varying names.
type frontKey struct{ set, to string }

// frontCache remembers the fronts of the ranges that were recently polled.
type frontCache struct {
	mu     sync.Mutex
	fronts map[frontKey]front
}

// get returns a front whose range includes the span.
func (c *frontCache) get(span store.Span) front {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.fronts[frontKey{span.Set, span.To}]
	if f.from <= span.From && time.Since(f.created) < frontLifetime && time.Since(f.renewed) < maxSnapshotAge {
		return f
	}
	return front{from: span.From, created: time.Now()}
}

func (c *frontCache) put(span store.Span, f front) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.fronts == nil {
		c.fronts = map[frontKey]front{}
	}
	key := frontKey{span.Set, span.To}
	delete(c.fronts, key)
	for other := range c.fronts {
		if len(c.fronts) < maxFronts {
			break
		}
		delete(c.fronts, other)
	}
	c.fronts[key] = f
}

// isPoll reports whether a span asks for the first items of a set, or for the first item of a
// range, as the reader of a queue does. The answer affects only speed.
func isPoll(span store.Span) bool {
	asksForFirst := span.Limit == 1 || span.Limit > 1 && span.From == ""
	// This is the list of the SQL function may_be_queue_v1.
	noQueues := []string{"inbox:", "keys:index:", "receipts:", "versions:key:", "wake:records:", "wake:results:"}
	return asksForFirst && span.To != store.NameAfter(span.From) &&
		!slices.ContainsFunc(noQueues, func(prefix string) bool { return strings.HasPrefix(span.Set, prefix) })
}

// pollItems is like ReadItems, but begins each span at its front. All spans must have limits.
func (s *itemStore) pollItems(ctx context.Context, spans []store.Span) ([][]store.Item, error) {
	const sql = "SELECT i FROM gopush.poll_items_v1($2, $3, $4, $5, $6, $7, $8, $9, $10, $11) i" + withTermCheck
	fronts := make([]front, len(spans))
	for i, span := range spans {
		fronts[i] = s.fronts.get(span)
	}
	found := make([][]store.Item, len(spans))
	var snapshot, server string
	err := s.owner.db.Read(ctx, scanNumbered(func(i int, result []byte) {
		switch data := result[1:]; result[0] {
		case 'i':
			found[i] = append(found[i], unpackItem(spans[i].Set, data))
		case 'f':
			fronts[i].head = data
		case 'e':
			fronts[i].head = nil
		case 'r':
			server = string(data)
		case 's':
			snapshot = string(data)
		}
	}), sql, append(s.spanArgs(spans), frontArgs(fronts)...)...)
	if err != nil {
		return nil, fmt.Errorf("list items: %w", err)
	}
	if snapshot != "" {
		for i, f := range fronts {
			f.snapshot, f.server, f.renewed = snapshot, cmp.Or(server, f.server), time.Now()
			s.fronts.put(spans[i], f)
		}
	}
	return found, nil
}

// frontArgs returns the last five arguments of poll_items_v1.
func frontArgs(fronts []front) []any {
	var lows, heads [][]byte
	var snapshots, servers []string
	wantsSnapshot := false
	for _, f := range fronts {
		lows, heads = append(lows, []byte(f.from)), append(heads, f.head)
		snapshots, servers = append(snapshots, f.snapshot), append(servers, f.server)
		wantsSnapshot = wantsSnapshot || time.Since(f.renewed) > snapshotRenewal
	}
	return []any{lows, heads, snapshots, servers, wantsSnapshot}
}
