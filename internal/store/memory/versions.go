package memory

import (
	"context"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/lineage"
)

// CurrentVersion implements store.Versions.
func (s *Store) CurrentVersion(ctx context.Context, key string, q store.VersionQuery) (*message.Message, error) {
	if err := s.lock(ctx); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	m := lineage.Current(s.lineageOf(key), q)
	if m != nil {
		m.Payload = slices.Clone(m.Payload)
	}
	return m, nil
}

// SkipReplaced implements store.Versions.
func (s *Store) SkipReplaced(ctx context.Context, key string, ids []int64) ([]int64, error) {
	if err := s.lock(ctx); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	return lineage.SkipReplaced(s.lineageOf(key), ids), nil
}

// DeleteVersions implements store.Versions.
func (s *Store) DeleteVersions(ctx context.Context, key string, ids []int64, byAnyID bool) (deleted []store.Version, err error) {
	_, err = s.remove(ctx, key, false, func(*record) { deleted = lineage.Delete(s.lineageOf(key), ids, byAnyID) })
	return deleted, err
}

// sweepLineage removes the rows of a key that no longer has versions.
func (s *Store) sweepLineage(r *record) {
	switch {
	case s.lineages[r.key] == nil:
	case len(r.messages) == 0:
		lineage.Clear(s.lineageOf(r.key))
	default:
		lineage.ClearIfExpired(s.lineageOf(r.key), s.cfg.Now())
	}
}

// lineageRow is a row of package lineage.
type lineageRow struct {
	name    string
	numbers []int64
}

// size returns the approximate memory use of the row in bytes.
func (r lineageRow) size() int64 { return int64(64 + len(r.name) + 8*len(r.numbers)) }

// lineageTx implements lineage.Writer while the store is locked.
type lineageTx struct {
	s   *Store
	r   *record
	now time.Time
}

func (s *Store) lineageOf(key string) *lineageTx {
	r := s.table.byKey[key]
	if r == nil {
		r = &record{key: key}
	}
	return &lineageTx{s, r, s.cfg.Now()}
}

func (tx *lineageTx) search(name string) (rows []lineageRow, i int, found bool) {
	rows = tx.s.lineages[tx.r.key]
	i, found = slices.BinarySearchFunc(rows, name, func(r lineageRow, name string) int { return strings.Compare(r.name, name) })
	return rows, i, found
}

func (tx *lineageTx) Row(name string) []int64 {
	if rows, i, found := tx.search(name); found {
		return rows[i].numbers
	}
	return nil
}

func (tx *lineageTx) Rows(prefix, from string) iter.Seq2[string, []int64] {
	return func(yield func(string, []int64) bool) {
		rows, i, _ := tx.search(prefix + from)
		for _, r := range rows[i:] {
			if !strings.HasPrefix(r.name, prefix) || !yield(r.name, r.numbers) {
				return
			}
		}
	}
}

func (tx *lineageTx) PutRow(name string, numbers []int64) {
	row := lineageRow{name, numbers}
	tx.s.bytes += row.size()
	if rows, i, found := tx.search(name); found {
		tx.s.bytes -= rows[i].size()
		rows[i] = row
	} else {
		tx.s.lineages[tx.r.key] = slices.Insert(rows, i, row)
	}
}

func (tx *lineageTx) DeleteRow(name string) {
	rows, i, found := tx.search(name)
	if !found {
		return
	}
	tx.s.bytes -= rows[i].size()
	if len(rows) == 1 {
		delete(tx.s.lineages, tx.r.key)
	} else {
		tx.s.lineages[tx.r.key] = slices.Delete(rows, i, i+1)
	}
}

func (tx *lineageTx) Message(id int64) *message.Message {
	for m := range tx.r.between(id, id, false, tx.now) {
		return &m
	}
	return nil
}

func (tx *lineageTx) MessagesAfter(id int64) iter.Seq[message.Message] {
	return tx.r.between(id+1, math.MaxInt64, false, tx.now)
}

// DeleteMessage changes the size of the record. The caller must pass that change on to the store.
func (tx *lineageTx) DeleteMessage(id int64) {
	r, i := tx.r, tx.r.search(id)
	r.bytes -= sizeOf(&r.messages[i])
	r.messages = slices.Delete(r.messages, i, i+1)
	r.shrink()
}
