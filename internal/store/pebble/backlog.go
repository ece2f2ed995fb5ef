package pebble

import (
	"context"
	"sync"

	pebbledb "github.com/cockroachdb/pebble/v2"
)

const (
	// chunksPerMemTable limits a chunk to 1/chunksPerMemTable of a memtable. The writes to one key
	// are applied as one batch. In a larger chunk, that batch could exceed half of a memtable, and
	// pebble would write a separate table for it.
	chunksPerMemTable = 4

	// writeOverhead is the approximate number of bytes that pebble reserves in a memtable for each
	// write, in addition to the write's own size.
	writeOverhead = 200
)

// backlog holds the writes of messages that are in the journal but not yet in a memtable.
//
// Inserting a message into a memtable is the most expensive step of a commit, because messages of
// different keys belong at distant places of its skip list. The backlog collects the writes of many
// commits in a chunk. Another goroutine then inserts them in the order of their keys, which takes a
// fraction of the time, while the next commit waits for the disk.
//
// Code that reads messages from pebble must do so in this order: read the key records that it
// relies on, call backlog.drain, and then read the messages. Data other than messages never passes
// through the backlog.
//
// The backlog has at most two full chunks. A commit that would start a third chunk waits.
type backlog struct {
	db     *pebbledb.DB
	fail   func(error)  // called if the insertion of a chunk fails
	limit  int          // size of a full chunk, in bytes
	writer *chunkWriter // used for one insertion at a time

	mu            sync.Mutex // guards all below
	open          chunk      // the chunk that collects new writes
	size          int        // bytes that the open chunk will need in a memtable
	spare         chunk      // an empty buffer for the next chunk
	lastInsertion *insertion // insertion of the most recently closed chunk; nil if there was none
}

// newBacklog returns a backlog for db. memTableBytes is the size of db's memtables, and the
// function "fail" is called if an insertion fails.
func newBacklog(db *pebbledb.DB, memTableBytes int, fail func(error)) *backlog {
	return &backlog{db: db, fail: fail, limit: memTableBytes / chunksPerMemTable, writer: newChunkWriter(db)}
}

// insertion tracks the background insertion of one chunk into pebble.
type insertion struct {
	done chan struct{}
	err  error // error of this or an earlier insertion; valid after done is closed
}

// wait waits until this insertion and all earlier insertions have ended. For a nil insertion, it
// returns at once.
func (a *insertion) wait(ctx context.Context) error {
	if a == nil {
		return nil
	}
	select {
	case <-a.done:
		return a.err
	default:
	}
	select {
	case <-a.done:
		return a.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// apply makes the writes of batch visible to readers, as db.Apply does. The batch must already be
// in the journal. Only the goroutine that commits may call apply.
func (b *backlog) apply(batch *pebbledb.Batch) error {
	messages, canSplit := classifyBatch(batch)
	if messages == 0 {
		return b.db.Apply(batch, pebbledb.NoSync)
	}
	if !canSplit || batch.Len()+messages*writeOverhead >= b.limit {
		if err := b.drain(context.Background()); err != nil {
			return err
		}
		return b.db.Apply(batch, pebbledb.NoSync)
	}
	if err := b.add(batch).wait(context.Background()); err != nil {
		return err
	}
	if messages == int(batch.Count()) {
		return nil
	}
	return b.applyNonMessages(batch)
}

// classifyBatch counts the message writes in batch, and reports whether they may be applied
// separately from the other writes. That is allowed if batch contains only the kinds of writes that
// appends make: single messages, records and idempotency keys, or items, which are independent of
// messages. Readers rely on the atomicity of all
// other batches.
func classifyBatch(batch *pebbledb.Batch) (messages int, canSplit bool) {
	canSplit = true
	for r := batch.Reader(); len(r) > 0; {
		kind, name, _, _, _ := r.Next() // a batch that this package has written is well-formed
		switch name[0] {
		case messagePrefix:
			messages++
		case recordPrefix, idemPrefix:
		default:
			canSplit = canSplit && isItemName(name)
		}
		if kind == pebbledb.InternalKeyKindRangeDelete {
			canSplit = false
		}
	}
	return messages, canSplit
}

// add copies the message writes of batch to the open chunk. If that fills the chunk, add starts
// inserting it into pebble. It then returns the insertion of the previous chunk, which the caller
// must wait for.
func (b *backlog) add(batch *pebbledb.Batch) *insertion {
	b.mu.Lock()
	defer b.mu.Unlock()
	for r := batch.Reader(); len(r) > 0; {
		write := r
		if _, name, _, _, _ := r.Next(); name[0] == messagePrefix {
			write = write[:len(write)-len(r)]
			b.open = append(b.open, write...)
			b.size += len(write) + writeOverhead
		}
	}
	if b.size < b.limit {
		return nil
	}
	previous := b.lastInsertion
	b.startInsertion()
	return previous
}

// applyNonMessages applies all writes in batch except those of messages.
func (b *backlog) applyNonMessages(batch *pebbledb.Batch) error {
	others := b.db.NewBatch()
	defer others.Close()
	for r := batch.Reader(); len(r) > 0; {
		if kind, name, value, _, _ := r.Next(); name[0] != messagePrefix {
			if err := addWrite(others, kind, name, value); err != nil {
				return err
			}
		}
	}
	return b.db.Apply(others, pebbledb.NoSync)
}

// drain waits until pebble has the writes of all earlier calls of backlog.apply, or until ctx ends.
func (b *backlog) drain(ctx context.Context) error {
	b.mu.Lock()
	last, isEmpty := b.lastInsertion, len(b.open) == 0
	b.mu.Unlock()
	// Wait for the running insertion before closing the open chunk. Otherwise, while pebble stalls,
	// each reader would close another small chunk.
	if err := last.wait(ctx); err != nil || isEmpty {
		return err
	}
	b.mu.Lock()
	if len(b.open) > 0 {
		b.startInsertion()
	}
	last = b.lastInsertion
	b.mu.Unlock()
	return last.wait(ctx)
}

// startInsertion closes the open chunk, and starts a goroutine that inserts it once the previous
// chunk is inserted. The caller holds b.mu.
func (b *backlog) startInsertion() {
	c, previous, next := b.open, b.lastInsertion, &insertion{done: make(chan struct{})}
	b.open, b.size, b.spare, b.lastInsertion = b.spare, 0, nil, next
	go func() {
		defer close(next.done)
		next.err = previous.wait(context.Background())
		if next.err == nil {
			next.err = b.writer.insert(c)
		}
		if next.err != nil {
			b.fail(next.err)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.spare = c[:0]
	}()
}
