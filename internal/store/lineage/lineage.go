// Package lineage has the rules of [store.Versions] for the stores that run inside the node. The
// scripts of the shared stores follow the same rules.
//
// A key with versions has these rows, ordered by name. HASH identifies a series.
//
//	Name         Numbers
//	a            the state of the key
//	c HASH LAST  a chunk of older IDs of a series, which ends with the ID LAST
//	r LAST       the field Before of a store.Run
//	s HASH       the first ID of a series, and then its newest IDs
//
// A series consists of all versions of one message, and a run is a range of IDs whose messages were
// all replaced. Plain appends, trims, expiry and older versions of gopush remove messages without
// changing the rows. The rows of a series are therefore valid only while its newest version is
// stored. The row of a run never becomes invalid. Removing outdated rows only saves space.
package lineage

import (
	"iter"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Reader reads one key at one instant. If a read fails, it returns nothing and keeps the error,
// which the store must check before it uses a result of this package.
type Reader interface {
	// Row returns the numbers of a row, or nil. The caller must not change them.
	Row(name string) []int64
	// Rows yields the rows whose names have the prefix and are at least prefix+from, in order.
	Rows(prefix, from string) iter.Seq2[string, []int64]
	// Message returns an unexpired message, or nil. Its payload may be missing.
	Message(id int64) *message.Message
	// MessagesAfter yields the unexpired messages with higher IDs. Their payloads may be missing.
	MessagesAfter(id int64) iter.Seq[message.Message]
}

// Writer is a transaction on one key. Its reads see its writes. It is not written to during a loop
// over rows or messages.
type Writer interface {
	Reader
	PutRow(name string, numbers []int64)
	DeleteRow(name string)
	DeleteMessage(id int64)
}

// Replace removes the version that e replaces, and sets e.Replaced. It reports whether e is
// accepted, and the caller must then store it. e.Prev must be the key's last ID.
func Replace(w Writer, e *store.Entry) bool {
	if e.Prev == 0 && e.Meta.IsEdit() {
		// The store has no record of the key, so there is nothing to edit. Return before the state is
		// saved, because nothing would remove the rows of such a key.
		return false
	}

	s := readState(w)
	hasUnseenMessages := s.indexed < e.Prev
	if hasUnseenMessages {
		s.adopt(w)
		s.indexed = e.Prev
	}
	if s.added >= pruneInterval {
		s.prune(w)
	}

	// An edit is refused if it was built from another version than the current one.
	x := readSeries(w, &e.Message)
	isAccepted := !e.Meta.IsEdit() || e.Meta.FitsEdited(x.current)
	if isAccepted {
		e.Replaced = s.supersede(w, x, &e.Message)
	}
	hasAddedChunk := isAccepted && x.needsChunk() // x is a copy, which supersede has not changed.
	if hasAddedChunk {
		forgetChunks(w, x.hash, store.SignalIDsFrom(&e.Message))
	}
	s.save(w) // Adopting and pruning have changed the state even if e is refused.
	return isAccepted
}

// adopt finds the versions that were stored without store.Entry.Replaces, as in data of 0.5.0.
// It adds each version to its series, and removes the message that the version replaces.
func (s *state) adopt(w Writer) {
	var found []message.Message
	for m := range w.MessagesAfter(s.indexed) {
		if m.Meta.IsVersion() {
			found = append(found, m)
		}
	}
	for i := range found {
		s.supersede(w, readSeries(w, &found[i]), &found[i])
		s.adopted = found[i].ID
	}
}

// series describes a series to which a version is about to be added.
type series struct {
	hash    string
	row     []int64          // nil if the series begins anew
	isStale bool             // the rows are those of a message that is gone
	current *message.Message // nil if there is none
}

// needsChunk reports whether the row is full, so that the next version moves its IDs to a chunk.
func (x series) needsChunk() bool { return len(x.row) > store.IDsPerChunk }

// readSeries returns the series to which the message "next" belongs.
func readSeries(r Reader, next *message.Message) series {
	x := series{hash: hashOf(store.SeriesOf(next))}
	row := r.Row(seriesPrefix + x.hash)
	x.current = currentOf(r, row)
	if x.current != nil {
		x.row = row
		return x
	}
	x.isStale = row != nil
	if next.Meta.IsEdit() {
		x.current = r.Message(next.Meta.First) // A plain message has no row.
	}
	return x
}

// supersede makes m the current version of x, and returns the version that it has removed.
func (s *state) supersede(w Writer, x series, m *message.Message) (removed store.Version) {
	if x.isStale {
		deleteSeries(w, x.hash)
	}
	switch {
	case x.row == nil:
		s.added++
		x.row = []int64{m.FirstID()}
		// The first number of a row only says where the series begins, and its versions follow. The
		// plain message that an edit replaces is the first of them.
		if m.Meta.IsEdit() {
			x.row = append(x.row, m.FirstID())
		}
	case x.needsChunk():
		putChunk(w, x.hash, x.row[1:])
		x.row = x.row[:1]
	}
	w.PutRow(seriesPrefix+x.hash, append(slices.Clip(x.row), m.ID))
	s.indexed, s.expires = m.ID, max(s.expires, m.Expires.UnixMilli())

	if x.current == nil {
		return store.Version{}
	}
	w.DeleteMessage(x.current.ID)
	s.addRun(w, store.Run{Before: x.current.Prev, Last: x.current.ID}, m.Prev)
	return store.VersionOf(x.current)
}

// addRun stores a run, and merges it with its neighbours. A merged row is not counted in s.added.
// No run ends after the ID "newest", so a run that ends there needs no search for a later neighbour.
func (s *state) addRun(w Writer, run store.Run, newest int64) {
	s.added++
	if left := w.Row(runName(run.Before)); left != nil {
		w.DeleteRow(runName(run.Before))
		run.Before = left[0]
		s.added--
	}
	if run.Last < newest {
		if right, ok := nextRun(w, run.Last); ok && right.Before == run.Last {
			run.Last = right.Last // The new row overwrites that of the neighbour, which has this name.
			s.added--
		}
	}
	w.PutRow(runName(run.Last), []int64{run.Before})
}

// Delete implements store.Versions.DeleteVersions. It deletes the messages with the given IDs. With
// byAnyID, the ID of a replaced version stands for the current version of its series.
func Delete(w Writer, ids []int64, byAnyID bool) (deleted []store.Version) {
	var missing []int64 // the IDs that name no stored message
	remove := func(id int64) {
		m := w.Message(id)
		if m == nil {
			missing = append(missing, id)
			return
		}
		w.DeleteMessage(id)
		deleted = append(deleted, store.VersionOf(m))
		if !m.Meta.IsVersion() {
			return
		}
		hash := hashOf(store.SeriesOf(m))
		wasCurrent := lastOf(w.Row(seriesPrefix+hash)) == id
		if wasCurrent {
			deleteSeries(w, hash)
		}
	}
	for _, id := range ids {
		remove(id)
	}
	if byAnyID {
		for _, id := range findNewest(w, missing) {
			remove(id)
		}
	}
	return deleted
}
