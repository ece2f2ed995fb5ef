package inbox

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"gopush/internal/message"
)

const (
	// These constants limit the pages that are read from the store, in messages and in bytes. The
	// first page is small, because most users have few unread messages.
	firstPage, firstPageBytes = 128, 64 << 10
	laterPage, laterPageBytes = 1024, 1 << 20
	// maxEditBytes limits the payloads in scanner.edits. Further edits lose their payloads, and are
	// read again if they are needed.
	maxEditBytes = 256 << 10
)

// A scanner visits the messages of a key as an inbox shows them: only the current version of each,
// in descending order of their first IDs. An edit is stored after newer messages, so a scanner
// always begins at the end of the key, and holds each edit back until it reaches the edit's place.
type scanner struct {
	*counter
	key   string
	limit countLimit
	visit func(*message.Message) (wantsMore bool)

	cutAt     int64 // the ID of the newest message that the limit has kept the last scan from, or 0
	isDone    bool  // visit wants no more messages
	newest    int64 // the highest ID that was read
	prev      int64 // the Prev of the message that was scanned last
	last      int64 // the first ID of the message that was emitted last
	names     map[string]bool
	edits     []*message.Message // sorted by first ID, and then by ID
	editBytes int
}

func (c *counter) newScanner(key string, limit countLimit, visit func(*message.Message) bool) *scanner {
	return &scanner{counter: c, key: key, limit: limit, visit: visit, names: map[string]bool{}}
}

// scan visits the messages with after < first ID <= to, until it has reached sc.limit. The first
// call must have no upper bound, and each further call must continue below the previous one.
func (sc *scanner) scan(ctx context.Context, after, to int64) error {
	sc.cutAt = 0
	for count, size := 0, 0; !sc.isDone && to > after; {
		page, err := sc.readPage(ctx, after, to)
		if err != nil {
			return fmt.Errorf("read messages: %w", err)
		}
		for i := range page {
			m := &page[i]
			if count == int(sc.limit) || size > sc.limit.maxBytes() {
				sc.cutAt = m.ID
				sc.emitEditsAfter(m.ID)
				return nil
			}
			count, size, to, sc.prev = count+1, size+m.Size(), m.ID-1, m.Prev
			sc.emitEditsAfter(to)
			sc.take(m)
		}
		if len(page) == 0 || sc.prev <= after {
			break
		}
	}
	sc.emitEditsAfter(after)
	return nil
}

func (sc *scanner) readPage(ctx context.Context, after, to int64) ([]message.Message, error) {
	if to == math.MaxInt64 {
		page, err := sc.store.Range(ctx, sc.key, after+1, to, true, firstPage, firstPageBytes)
		if len(page) > 0 {
			sc.newest = page[0].ID
		}
		return page, err
	}
	select {
	case sc.long <- struct{}{}:
		defer func() { <-sc.long }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	page, err := sc.store.Range(ctx, sc.key, after+1, to, true, laterPage, laterPageBytes)
	if err != nil || !hasHole(page, sc.prev) {
		return page, err
	}
	// A missing message may have been edited since the first page was read.
	added, err := sc.store.Range(ctx, sc.key, sc.newest+1, math.MaxInt64, false, laterPage, laterPageBytes)
	for _, m := range slices.Backward(added) {
		if sc.newest = max(sc.newest, m.ID); m.FirstID() <= to {
			sc.take(&m)
		}
	}
	return page, err
}

// hasHole reports whether a message is missing from a page that should begin with the given ID.
func hasHole(descending []message.Message, id int64) bool {
	for i := range descending {
		if descending[i].ID != id {
			return true
		}
		id = descending[i].Prev
	}
	return len(descending) == 0
}

// take emits m or holds it back, unless a newer message has replaced it.
func (sc *scanner) take(m *message.Message) {
	if name := m.Name(); name != "" {
		if sc.names[name] {
			return
		}
		sc.names[name] = true
	}
	if m.Meta.IsEdit() {
		sc.holdBack(*m)
	} else {
		sc.emit(m)
	}
}

func (sc *scanner) holdBack(edit message.Message) {
	if sc.editBytes += len(edit.Payload); sc.editBytes > maxEditBytes {
		edit.Payload = nil
	}
	edit.Payload = bytes.Clone(edit.Payload) // The payload may share its memory with the whole page.
	at, _ := slices.BinarySearchFunc(sc.edits, &edit, func(a, b *message.Message) int {
		return cmp.Or(cmp.Compare(a.FirstID(), b.FirstID()), cmp.Compare(a.ID, b.ID))
	})
	sc.edits = slices.Insert(sc.edits, at, &edit)
}

// restorePayload reads a visited message again if holdBack has dropped its payload.
func (sc *scanner) restorePayload(ctx context.Context, m *message.Message) error {
	if m.Payload != nil || !m.Meta.IsEdit() {
		return nil
	}
	found, err := sc.store.Range(ctx, sc.key, m.ID, m.ID, false, 1, 0)
	if len(found) > 0 {
		m.Payload = found[0].Payload
	} else if err == nil {
		err = fmt.Errorf("%w: a message has changed while the page was read", message.ErrUnavailable)
	}
	return err
}

func (sc *scanner) emitEditsAfter(id int64) {
	for n := len(sc.edits) - 1; n >= 0 && sc.edits[n].FirstID() > id; n-- {
		sc.emit(sc.edits[n])
		sc.edits = sc.edits[:n]
	}
}

// emit visits m, unless an edit of it has come before it.
func (sc *scanner) emit(m *message.Message) {
	if !sc.isDone && m.FirstID() != sc.last {
		sc.last, sc.isDone = m.FirstID(), !sc.visit(m)
	}
}

// finishWith follows a scan that should have reached the given IDs, which are in ascending order.
// It visits those that were beyond the limit, and the edits whose places are below the scan.
func (sc *scanner) finishWith(ctx context.Context, ids []int64) error {
	beyond, _ := slices.BinarySearch(ids, sc.cutAt+1)
	for _, id := range slices.Backward(ids[:beyond]) {
		if err := sc.scan(ctx, id-1, id); err != nil {
			return err
		}
	}
	sc.emitEditsAfter(0)
	return nil
}

// hasID reports whether ids has the ID or the first ID of m.
func hasID(ids []int64, m *message.Message) bool {
	return slices.Contains(ids, m.ID) || m.Meta.IsEdit() && slices.Contains(ids, m.FirstID())
}
