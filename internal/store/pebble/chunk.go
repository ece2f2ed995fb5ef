package pebble

import (
	"slices"
	"strings"

	pebbledb "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// chunkBatchBytes is the size of the batches in which a chunk is applied. Pebble starts a new
// memtable if the current one has no room for the next batch, so large batches would leave
// memtables partly empty.
const chunkBatchBytes = 32 << 10

// A chunk is a sequence of writes of messages, in the order of their commits.
type chunk = batchrepr.Reader

// chunkWriter inserts chunks into a database, one at a time. It keeps its buffers between chunks.
type chunkWriter struct {
	db    *pebbledb.DB
	batch *pebbledb.Batch
	byKey map[string]int // maps each key to the index of its run in w.runs
	runs  []run
	links []link
}

// run is the list of the writes to one key, in the order of their commits.
type run struct {
	key         string
	first, last int32 // indexes of the run's first and last element in chunkWriter.links
}

// link is one write in the linked list of a run.
type link struct {
	offset int32 // position of the write in the chunk
	next   int32 // the index of the next element; 0 at the end
}

func newChunkWriter(db *pebbledb.DB) *chunkWriter {
	return &chunkWriter{db: db, batch: db.NewBatch(), byKey: map[string]int{}}
}

// insert applies c, sorted by key. The writes to one key keep their order and are applied together.
func (w *chunkWriter) insert(c chunk) error {
	w.groupByKey(c)
	slices.SortFunc(w.runs, func(a, b run) int { return strings.Compare(a.key, b.key) })
	for i, r := range w.runs {
		if err := w.addRun(c, r); err != nil {
			return err
		}
		if w.batch.Len() < chunkBatchBytes && i < len(w.runs)-1 {
			continue
		}
		if err := w.db.Apply(w.batch, pebbledb.NoSync); err != nil {
			return err
		}
		w.batch.Reset()
	}
	return nil
}

// addRun adds the writes of r to the batch.
func (w *chunkWriter) addRun(c chunk, r run) error {
	for l := w.links[r.first]; ; l = w.links[l.next] {
		write := c[l.offset:]
		kind, name, value, _, _ := write.Next()
		if err := addWrite(w.batch, kind, name, value); err != nil || l.next == 0 {
			return err
		}
	}
}

// groupByKey fills w.runs with one run, a list of writes, for each key in the chunk.
func (w *chunkWriter) groupByKey(c chunk) {
	clear(w.byKey)
	w.runs, w.links = w.runs[:0], w.links[:0]
	for rest := c; len(rest) > 0; {
		n := int32(len(w.links))
		w.links = append(w.links, link{offset: int32(len(c) - len(rest))})
		_, name, _, _, _ := rest.Next()
		key := name[:len(name)-idLen]
		if i, found := w.byKey[string(key)]; found {
			w.links[w.runs[i].last].next, w.runs[i].last = n, n
			continue
		}
		r := run{key: string(key), first: n, last: n}
		w.byKey[r.key] = len(w.runs)
		w.runs = append(w.runs, r)
	}
}

// addWrite adds a write of the kind Set or Delete to batch.
func addWrite(batch *pebbledb.Batch, kind pebbledb.InternalKeyKind, name, value []byte) error {
	if kind == pebbledb.InternalKeyKindDelete {
		return batch.Delete(name, nil)
	}
	return batch.Set(name, value, nil)
}
