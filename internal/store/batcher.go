package store

import (
	"cmp"
	"slices"
	"time"

	"gopush/internal/message"
)

// A batch is full when it reaches one of these limits.
const (
	maxBatchObjects = 4096
	maxBatchBytes   = 2 << 20
)

// Batcher collects the data that a [Source] exports into batches of a limited size, and drops what
// has expired. It owns the slices that it is given.
type Batcher struct {
	now  time.Time
	emit func(*Batch) error

	batch          *Batch
	objects, bytes int
	pending        []PendingRecord   // the entries of the current key that are in no part yet
	lineage        Lineage           // of the current key, without the runs that are in a part
	seriesByID     map[int64][]int64 // lineage.Series, by the last ID of each
}

// NewBatcher returns a Batcher that passes each batch to emit, which may keep it.
func NewBatcher(now time.Time, emit func(*Batch) error) *Batcher {
	return &Batcher{now: now, emit: emit, batch: new(Batch)}
}

// AddKey adds a key with its groups and their pending entries. The calls of AddMessage for the key
// must follow directly. AddKey ignores a key that has neither had a message nor exists.
func (b *Batcher) AddKey(key string, info Info, groups []GroupRecord, pending []PendingRecord) error {
	if err := b.beginObject(); err != nil || info.Last == 0 && !info.Exists {
		return err
	}
	info.First, info.Length = 0, 0
	b.batch.Keys = append(b.batch.Keys, KeyPart{Key: key, Info: info, Groups: groups})
	b.count(len(key))
	for _, g := range groups {
		b.objects += 1 + len(g.Consumers)
		b.bytes += len(g.Name)
	}
	slices.SortFunc(pending, func(x, y PendingRecord) int { return cmp.Compare(x.ID, y.ID) })
	b.pending, b.seriesByID = pending, nil
	return nil
}

// AddMessage adds the next message of the key that was added last.
func (b *Batcher) AddMessage(m message.Message) error {
	if !m.Expires.After(b.now) {
		return nil
	}
	for len(b.pending) > 0 && b.pending[0].ID < m.ID {
		if err := b.addNextPending(); err != nil {
			return err
		}
	}
	part, err := b.currentPart()
	if err != nil {
		return err
	}
	part.Messages = append(part.Messages, m)
	b.count(m.Size())
	b.addSeries(part, &m)
	b.movePending(part, m.ID)
	return nil
}

// AddIdemKey adds an idempotency key.
func (b *Batcher) AddIdemKey(r IdemRecord) error {
	if err := b.beginObject(); err != nil || !r.Expires.After(b.now) {
		return err
	}
	b.batch.IdemKeys = append(b.batch.IdemKeys, r)
	b.count(len(r.Key))
	return nil
}

// AddToken adds a token.
func (b *Batcher) AddToken(t TokenRecord) error {
	if err := b.beginObject(); err != nil || !t.KeptUntil().After(b.now) {
		return err
	}
	b.batch.Tokens = append(b.batch.Tokens, t)
	b.count(len(t.Key))
	return nil
}

// AddItem adds an item, unless it is the mark of an unfinished copy.
func (b *Batcher) AddItem(it Item) error {
	if err := b.beginObject(); err != nil || it.IsExpired(b.now) || it.Set == CopyMarkSet {
		return err
	}
	b.batch.Items = append(b.batch.Items, it)
	b.count(len(it.Set) + len(it.Name) + len(it.Value))
	return nil
}

// Flush emits the data that is in no emitted batch yet.
func (b *Batcher) Flush() error {
	if err := b.beginObject(); err != nil || b.objects == 0 {
		return err
	}
	return b.emitBatch()
}

// beginObject completes the current key, and makes room for another object.
func (b *Batcher) beginObject() error {
	for len(b.pending) > 0 {
		if err := b.addNextPending(); err != nil {
			return err
		}
	}
	if b.isFull() {
		return b.emitBatch()
	}
	return nil
}

// addNextPending adds the pending entries with the lowest ID, whose message no longer exists.
func (b *Batcher) addNextPending() error {
	part, err := b.currentPart()
	if err == nil {
		b.movePending(part, b.pending[0].ID)
	}
	return err
}

func (b *Batcher) movePending(part *KeyPart, id int64) {
	for ; len(b.pending) > 0 && b.pending[0].ID == id; b.pending = b.pending[1:] {
		part.Pending = append(part.Pending, b.pending[0])
		b.count(len(b.pending[0].Group) + len(b.pending[0].Consumer))
	}
}

// currentPart returns the part to which data of the current key is added. It begins a new batch if
// the current one is full.
func (b *Batcher) currentPart() (*KeyPart, error) {
	part := &b.batch.Keys[len(b.batch.Keys)-1]
	if !b.isFull() {
		return part, nil
	}
	next := KeyPart{Key: part.Key, Info: part.Info, IsContinued: true}
	err := b.emitBatch()
	b.batch.Keys = append(b.batch.Keys, next)
	return &b.batch.Keys[0], err
}

func (b *Batcher) count(bytes int) { b.objects, b.bytes = b.objects+1, b.bytes+bytes }

func (b *Batcher) isFull() bool { return b.objects >= maxBatchObjects || b.bytes >= maxBatchBytes }

func (b *Batcher) emitBatch() error {
	full := b.batch
	b.batch, b.objects, b.bytes = new(Batch), 0, 0
	return b.emit(full)
}
