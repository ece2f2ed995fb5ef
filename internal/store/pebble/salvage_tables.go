package pebble

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	pebbledb "github.com/cockroachdb/pebble/v2"
)

// mergeTables reads the tables among the given files of cfg.Dir without a manifest. It calls set
// with the newest value of each entry that is not deleted, in the order of the pebble keys. It
// skips the blocks that are damaged.
//
// Sequence numbers say which value is the newest. A compaction into the lowest level sets them to
// zero, so a value from a table that this compaction has replaced can win over a newer one.
func mergeTables(ctx context.Context, cfg *Config, names []string, set func(name, value []byte) error) error {
	m := &tableMerger{cfg: cfg}
	defer func() {
		for _, t := range m.open {
			t.close()
		}
	}()
	for _, name := range names {
		if !isTableName(name) {
			continue
		}
		if err := m.add(ctx, name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	slices.SortFunc(m.waiting, func(a, b waitingTable) int { return bytes.Compare(a.start, b.start) })
	slices.SortFunc(m.ranges, func(a, b deletedRange) int { return bytes.Compare(a.start, b.start) })

	var last []byte
	for {
		t, err := m.next(ctx)
		if t == nil || err != nil {
			return err
		}

		isNewest := !bytes.Equal(t.key.UserKey, last)
		last = append(last[:0], t.key.UserKey...)
		if isNewest && !m.isDeleted(t.key) {
			if err := set(t.key.UserKey, t.value); err != nil {
				return err
			}
		}

		if err := t.advance(); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
}

// tableMerger reads many tables in the order of their entries. A table is open only while the
// position is within its range, so a large store needs no more memory than a small one.
type tableMerger struct {
	cfg *Config

	waiting []waitingTable // tables that begin after the position, ordered by their first entry
	open    []*table       // tables that the position has reached
	ranges  []deletedRange // ranges that begin after the position, ordered by their start
	active  []deletedRange // ranges that the position has reached
}

// waitingTable is a table that is not open yet.
type waitingTable struct {
	name  string
	start []byte // the pebble key of its first entry
}

// deletedRange deletes the entries in [start, end) with lower sequence numbers.
type deletedRange struct {
	start, end []byte
	seq        pebbledb.SeqNum
}

// add notes the first entry and the deleted ranges of a table.
func (m *tableMerger) add(ctx context.Context, name string) error {
	t, err := openTable(ctx, m.cfg, name)
	if err != nil {
		return err
	}
	defer t.close()

	m.ranges = append(m.ranges, t.ranges...)
	if !t.hasEnded {
		m.waiting = append(m.waiting, waitingTable{name, bytes.Clone(t.key.UserKey)})
	}
	return nil
}

// next returns the table whose current entry comes first, or nil after the last entry.
func (m *tableMerger) next(ctx context.Context) (*table, error) {
	m.open = slices.DeleteFunc(m.open, func(t *table) bool {
		if t.hasEnded {
			t.close()
		}
		return t.hasEnded
	})
	for {
		var first *table
		if len(m.open) > 0 {
			first = slices.MinFunc(m.open, compareTables)
		}
		if len(m.waiting) == 0 {
			return first, nil
		}
		waiting := m.waiting[0]
		if first != nil && bytes.Compare(first.key.UserKey, waiting.start) < 0 {
			return first, nil
		}

		t, err := openTable(ctx, m.cfg, waiting.name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", waiting.name, err)
		}
		m.open = append(m.open, t)
		m.waiting = m.waiting[1:]
	}
}

// compareTables orders tables by their current entries. Of the values for one pebble key, the
// newest comes first. With equal sequence numbers, that is the value in the newer table.
func compareTables(a, b *table) int {
	return cmp.Or(
		bytes.Compare(a.key.UserKey, b.key.UserKey),
		cmp.Compare(b.key.SeqNum(), a.key.SeqNum()),
		cmp.Compare(len(b.name), len(a.name)),
		cmp.Compare(b.name, a.name),
	)
}

// isDeleted reports whether an entry is a deletion, or lies in a deleted range. The calls must be
// in the order of the entries.
func (m *tableMerger) isDeleted(key pebbledb.InternalKey) bool {
	for len(m.ranges) > 0 && bytes.Compare(m.ranges[0].start, key.UserKey) <= 0 {
		m.active = append(m.active, m.ranges[0])
		m.ranges = m.ranges[1:]
	}
	m.active = slices.DeleteFunc(m.active, func(r deletedRange) bool { return bytes.Compare(r.end, key.UserKey) <= 0 })

	hasValue := key.Kind() == pebbledb.InternalKeyKindSet || key.Kind() == pebbledb.InternalKeyKindSetWithDelete
	return !hasValue || slices.ContainsFunc(m.active, func(r deletedRange) bool { return r.seq > key.SeqNum() })
}
