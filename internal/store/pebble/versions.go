package pebble

import (
	"cmp"
	"context"
	"encoding/binary"
	"iter"
	"slices"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/lineage"
)

// lineagePrefix begins the pebble keys of the rows of package lineage:
//
//	c FF v KEY 0 NAME
//
// Like items, they need no new format; see itemkeys.go. A value has the difference between each
// number and the one before it, as varints.
const lineagePrefix = "c\xffv"

// CurrentVersion implements store.Versions.
func (s *messageStore) CurrentVersion(ctx context.Context, key string, q store.VersionQuery) (m *message.Message, err error) {
	err = s.readLineage(ctx, key, func(r lineage.Reader) { m = lineage.Current(r, q) })
	return m, err
}

// SkipReplaced implements store.Versions.
func (s *messageStore) SkipReplaced(ctx context.Context, key string, ids []int64) (skipped []int64, err error) {
	err = s.readLineage(ctx, key, func(r lineage.Reader) { skipped = lineage.SkipReplaced(r, ids) })
	return skipped, err
}

// DeleteVersions implements store.Versions.
func (s *messageStore) DeleteVersions(ctx context.Context, key string, ids []int64, byAnyID bool) ([]store.Version, error) {
	var deleted []store.Version
	err := s.commits.doRefusable(ctx, &op{entries: len(ids), apply: func(c *commit) error {
		r, err := c.ordinaryRecord(key)
		if err != nil {
			return err
		}
		return c.changeLineage(r, func(w lineage.Writer) { deleted = lineage.Delete(w, ids, byAnyID) })
	}})
	if err != nil {
		return nil, err
	}
	return deleted, nil
}

// readLineage calls read with a snapshot of key.
func (s *messageStore) readLineage(ctx context.Context, key string, read func(lineage.Reader)) error {
	in, err := s.db.acquireInstance(ctx)
	if err != nil {
		return err
	}
	defer in.inUse.RUnlock()
	if err := in.backlog.drain(ctx); err != nil {
		return unavailable(err)
	}
	snapshot := in.db.NewSnapshot()
	defer snapshot.Close()
	tx := &lineageTx{key: key, now: s.cfg.Now().UnixMilli(), snapshot: snapshot}
	read(tx)
	if tx.err != nil {
		return unavailable(tx.err)
	}
	return nil
}

// changeLineage calls change with a transaction on the key of r.
func (c *commit) changeLineage(r *record, change func(lineage.Writer)) error {
	tx := &lineageTx{key: r.key, now: c.now.UnixMilli(), commit: c, record: r}
	change(tx)
	return tx.err
}

// replace applies lineage.Replace, and reports whether e is accepted.
func (c *commit) replace(r *record, e *store.Entry) (isAccepted bool, err error) {
	err = c.changeLineage(r, func(w lineage.Writer) { isAccepted = lineage.Replace(w, e) })
	return isAccepted, err
}

// sweepLineage removes the rows of a key that no longer has versions.
func (c *commit) sweepLineage(r *record) error {
	if r.count == 0 {
		return c.changeLineage(r, lineage.Clear)
	}
	return c.changeLineage(r, func(w lineage.Writer) { lineage.ClearIfExpired(w, c.now) })
}

// lineageTx implements lineage.Reader on a snapshot, or lineage.Writer on a commit.
type lineageTx struct {
	key      string
	now      int64 // in Unix ms
	snapshot pebbledb.Reader
	commit   *commit
	record   *record
	err      error // the first failure

	lastSize int64 // the size of the message that was read last
}

// check keeps err, and reports whether the transaction has had no failure.
func (tx *lineageTx) check(err error) bool {
	tx.err = cmp.Or(tx.err, err)
	return tx.err == nil
}

func (tx *lineageTx) reader() pebbledb.Reader {
	if tx.commit == nil {
		return tx.snapshot
	}
	r, err := tx.commit.reader()
	if !tx.check(err) {
		return tx.commit.in.db // The commit fails, whatever is read.
	}
	return r
}

func (tx *lineageTx) rowKey(name string) []byte {
	return []byte(lineagePrefix + tx.key + "\x00" + name)
}

func (tx *lineageTx) Row(name string) []int64 {
	var value []byte
	var err error
	if tx.commit != nil {
		value, err = tx.commit.lookup(tx.rowKey(name))
	} else {
		value, err = get(tx.snapshot, tx.rowKey(name))
	}
	if !tx.check(err) || value == nil {
		return nil
	}
	numbers, err := decodeRow(value)
	tx.check(err)
	return numbers
}

func (tx *lineageTx) Rows(prefix, from string) iter.Seq2[string, []int64] {
	return func(yield func(string, []int64) bool) {
		it, err := newPrefixIter(tx.reader(), tx.rowKey(prefix))
		if err != nil {
			tx.check(err)
			return
		}
		defer func() { tx.check(it.Close()) }()
		// Unlike Next, SeekGE does not visit the overwritten values of a row.
		for name := prefix + from; it.SeekGE(tx.rowKey(name)); name += "\x00" {
			name = string(it.Key()[len(lineagePrefix)+len(tx.key)+1:])
			numbers, err := decodeRow(it.Value())
			if !tx.check(err) || !yield(name, numbers) {
				return
			}
		}
	}
}

func (tx *lineageTx) PutRow(name string, numbers []int64) {
	tx.check(tx.commit.put(tx.rowKey(name), encodeRow(numbers)))
}

func (tx *lineageTx) DeleteRow(name string) { tx.check(tx.commit.delete(tx.rowKey(name))) }

func (tx *lineageTx) Message(id int64) *message.Message {
	value, err := get(tx.reader(), messageKey(tx.key, id))
	if !tx.check(err) || value == nil {
		return nil
	}
	m, err := decodeMessage(id, value)
	if !tx.check(err) || m.Expires.UnixMilli() <= tx.now {
		return nil
	}
	m.Key, tx.lastSize = tx.key, int64(len(value))
	return &m
}

func (tx *lineageTx) MessagesAfter(id int64) iter.Seq[message.Message] {
	return func(yield func(message.Message) bool) {
		from := id + 1
		if tx.record != nil {
			from = max(from, tx.record.first) // Skipping deleted messages is slow.
		}
		it, err := newMessageIter(tx.reader(), tx.key, from, never)
		if err != nil {
			tx.check(err)
			return
		}
		defer func() { tx.check(it.Close()) }()
		for ok := it.First(); ok; ok = it.Next() {
			m, isUnexpired, err := iterMessage(it, tx.now)
			m.Payload = nil
			if !tx.check(err) || isUnexpired && !yield(m) {
				return
			}
		}
	}
}

// DeleteMessage keeps the cache of the oldest messages, because loading it again would step over
// all replaced versions that pebble has not compacted yet.
func (tx *lineageTx) DeleteMessage(id int64) {
	c, r := tx.commit, tx.record
	tx.check(c.deleteMessage(tx.key, id))
	c.in.countRemoved(tx.lastSize)
	r.count--
	r.oldest = slices.DeleteFunc(r.oldest, func(m messageMeta) bool { return m.id == id })
	c.markChanged(r)
	if id == r.first {
		tx.check(c.updateFirst(r))
	}
}

func encodeRow(numbers []int64) []byte {
	value, previous := make([]byte, 0, 16+4*len(numbers)), int64(0)
	for _, n := range numbers {
		value, previous = binary.AppendVarint(value, n-previous), n
	}
	return value
}

// decodeRow returns the numbers of a row, of which there is at least one.
func decodeRow(value []byte) ([]int64, error) {
	numbers, previous := make([]int64, 0, len(value)/2), int64(0)
	for len(value) > 0 || len(numbers) == 0 {
		difference, size := binary.Varint(value)
		if size <= 0 {
			return nil, errCorrupt
		}
		previous += difference
		numbers, value = append(numbers, previous), value[size:]
	}
	return numbers, nil
}
