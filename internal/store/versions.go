package store

import (
	"context"
	"encoding/binary"
	"time"

	"gopush/internal/message"
)

// Versions is the part of a store that knows which messages have replaced others.
//
// The messages of a key for which [SeriesOf] returns the same text form a series. For an entry with
// [Entry.Replaces], Append does the following in the entry's commit, before it applies the key's
// limit:
//
//  1. It finds the current version, which is the unexpired message of the entry's series.
//  2. It refuses an edit with ErrOrder, unless [message.Meta.FitsEdited] accepts that version.
//  3. It removes that version, and notes that it was replaced. The IDs that led to it now lead to
//     the entry. If there is no current version, the series begins anew.
//
// A key may have versions that were appended without Replaces, as in data of 0.5.0. Append first
// adopts these, by applying steps 1 and 3 to each, even if it then refuses an edit. If that takes
// long, it may adopt some, and refuse the entry with ErrOrder.
//
// What the store knows about a series lasts as long as its current version, whenever the older ones
// would have expired. It is deleted and copied with the key. A key without versions has no such
// data, and an entry without Replaces neither reads nor writes it.
//
// There is one exception, because a busy key of live pages would otherwise grow without end. If the
// current version is a signal, the store soon forgets the IDs below [SignalIDsFrom], except for the
// first chunk, from which a copy takes the first ID of the series.
type Versions interface {
	// CurrentVersion returns the unexpired message that q selects, or nil.
	CurrentVersion(ctx context.Context, key string, q VersionQuery) (*message.Message, error)

	// SkipReplaced maps the ID of each replaced message to the ID of the nearest earlier message
	// that was not replaced, or to 0 if there is none. Other IDs are returned unchanged. The store
	// may forget a replacement once a later message has been removed without being replaced.
	SkipReplaced(ctx context.Context, key string, ids []int64) ([]int64, error)

	// DeleteVersions removes the messages with the given IDs in one commit, and describes the
	// unexpired ones in any order. If byAnyID is true, the ID of a replaced version stands for the
	// current one. It works in a full store. For a stream, the error is message.ErrStream.
	DeleteVersions(ctx context.Context, key string, ids []int64, byAnyID bool) ([]Version, error)
}

// VersionQuery selects a message by one of its fields.
type VersionQuery struct {
	ID   int64  // ID is that of the message, or of a version that it has replaced.
	Name string // Name finds only a message that was appended with Entry.Replaces, or adopted.
}

// Version identifies a message by its ID and its message.Message.FirstID.
type Version struct{ ID, First int64 }

// UnknownVersion takes the place of a message ID in the report of a removal. It means that any
// message of the key may be gone, because the store's answer, which names the version, was lost.
const UnknownVersion int64 = -1

// VersionOf returns the Version of m.
func VersionOf(m *message.Message) Version { return Version{m.ID, m.FirstID()} }

// SeriesOf returns the name of m. Without a name, it returns a zero byte, which no name has, and
// the first ID of m in 8 bytes, big-endian. Stores keep only a hash of the result.
func SeriesOf(m *message.Message) string {
	if name := m.Name(); name != "" {
		return name
	}
	return string(binary.BigEndian.AppendUint64([]byte{0}, uint64(m.FirstID())))
}

// IDsPerChunk is how many IDs of a series a store packs into one value. A replacement rewrites only
// the newest value, so its cost does not depend on the number of versions.
const IDsPerChunk = 32

// SignalIDsFrom returns the lowest ID that a series must keep while m is its current version. That
// is 0 unless m is a signal. The IDs of signals are kept for the lifetime of m, but at most for a
// week.
func SignalIDsFrom(m *message.Message) int64 {
	if !isSignal(m) {
		return 0
	}
	pushed := message.IDTime(m.ID)
	return message.IDAt(pushed.Add(-min(m.Expires.Sub(pushed), 7*24*time.Hour)))
}

// isSignal reports whether m has no content, or is a preview. The manual lets backends push
// previews under the name "changed", and a preview is never a JSON object.
func isSignal(m *message.Message) bool {
	switch string(m.Payload) {
	case "", "{}", "[]", `""`, "null":
		return true
	}
	return m.Name() == "changed" && m.Payload[0] != '{'
}

// A Run says that all messages of a key with Before < ID <= Last were replaced.
type Run struct{ Before, Last int64 }

// Lineage is what a [Source] knows about the versions of one key. It may include outdated data.
type Lineage struct {
	Series [][]int64 // Series has the IDs of each series in ascending order.
	Runs   []Run     // Runs is in ascending order.
	// Adopted is the ID of the last adopted version. Below it, a missing message may have been
	// replaced without the store's knowledge, so the store must not drop a run because such a
	// message is missing.
	Adopted int64
}

// SeriesRecord is the part of a Lineage that is copied together with one current version.
type SeriesRecord struct {
	Series  string    // Series is the result of SeriesOf.
	IDs     []int64   // IDs is in ascending order, and ends with the current version.
	Expires time.Time // Expires is the expiry of the current version.
	Runs    []Run     // Runs has the runs between the key's previous SeriesRecord and this one.
	Adopted int64
}

// Chunks divides r.IDs into full chunks and the newest IDs, of which there is at least one.
func (r *SeriesRecord) Chunks() (full [][]int64, newest []int64) {
	for newest = r.IDs; len(newest) > IDsPerChunk; newest = newest[IDsPerChunk:] {
		full = append(full, newest[:IDsPerChunk])
	}
	return full, newest
}

// SetLineage sets the lineage of the key that was added last. It must precede the key's messages.
func (b *Batcher) SetLineage(l Lineage) {
	b.lineage, b.seriesByID = l, make(map[int64][]int64, len(l.Series))
	for _, ids := range l.Series {
		b.seriesByID[ids[len(ids)-1]] = ids
	}
}

// addSeries adds a SeriesRecord to the part if m is the current version of a series.
func (b *Batcher) addSeries(part *KeyPart, m *message.Message) {
	ids := b.seriesByID[m.ID]
	if ids == nil {
		return
	}
	r := SeriesRecord{Series: SeriesOf(m), IDs: ids, Expires: m.Expires, Adopted: b.lineage.Adopted}
	for l := &b.lineage; len(l.Runs) > 0 && l.Runs[0].Last < m.ID; l.Runs = l.Runs[1:] {
		r.Runs = append(r.Runs, l.Runs[0])
	}
	part.Series = append(part.Series, r)
	b.count(8*len(ids) + 16*len(r.Runs))
}
