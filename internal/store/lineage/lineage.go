// Package lineage has the rules of [store.Versions] for the stores that run inside the node. The
// scripts of the shared stores follow the same rules.
//
// A new version of a message removes the old one from the store. The store must still know which
// message an old ID stands for, and that the hole in the key's IDs is no loss. So it keeps series
// and runs. A series consists of all versions of one message, and a run is a range of IDs whose
// messages were all replaced.
//
// A key with versions has these rows, ordered by name. HASH identifies a series.
//
//	Name         Numbers
//	a            the state of the key
//	c HASH LAST  a chunk of older IDs of a series, which ends with the ID LAST
//	r LAST       the field Before of a store.Run
//	s HASH       the ID at which a series begins, and then its newest IDs
//
// For example, a key gets the messages 10, 20, 30 and 40, of which all but 20 have the name
// "price". Only 20 and 40 stay stored, with these rows besides the state:
//
//	r 10      0            the run 0 < ID <= 10
//	r 30      20           the run 20 < ID <= 30
//	s price   10 10 30 40  the series begins at 10, and has the versions 10, 30 and 40
//
// Plain appends, trims, expiry and older versions of gopush remove messages without changing the
// rows. The rows of a series are therefore valid only while its newest version is stored. The row
// of a run never becomes invalid. Removing outdated rows only saves space.
package lineage

import (
	"iter"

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
	s.adoptUpTo(w, e.Prev)
	s.pruneIfDue(w)

	// An edit is refused if it was built from another version than the current one.
	target := readSeries(w, &e.Message)
	if e.Meta.IsEdit() && !e.Meta.FitsEdited(target.current) {
		s.save(w) // Adopting and pruning may have changed it.
		return false
	}

	addsChunk := target.isRowFull()
	e.Replaced = s.supersede(w, target, &e.Message)
	if addsChunk {
		// A signal is a message that only says that something has changed. A series of signals
		// forgets its old IDs, or it would grow without end. Other series keep them all.
		forgetChunks(w, target.hash, store.SignalIDsFrom(&e.Message))
	}
	s.save(w)
	return true
}

// adoptUpTo examines the messages that were appended since the last replacement, up to the key's
// last ID. They can include versions that were stored without store.Entry.Replaces, as in data of
// 0.5.0. To adopt such a version is to add it to its series, and to remove the message that it
// replaces.
func (s *state) adoptUpTo(w Writer, last int64) {
	if s.indexed >= last { // All versions up to s.indexed are already in their series.
		return
	}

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
	s.indexed = last
}

// supersede makes m the current version of target, and returns the version that it has removed.
func (s *state) supersede(w Writer, target series, m *message.Message) (removed store.Version) {
	target.writeID(w, m)
	if isNewSeries := target.row == nil; isNewSeries {
		s.added++ // The number of new series and runs tells when to prune outdated rows.
	}
	s.indexed = m.ID
	s.expires = max(s.expires, m.Expires.UnixMilli())

	if target.current == nil {
		return store.Version{}
	}
	w.DeleteMessage(target.current.ID)
	s.addRun(w, store.Run{Before: target.current.Prev, Last: target.current.ID}, m.Prev)
	return store.VersionOf(target.current)
}

// addRun stores a run, merged with the runs that it touches. For example, the run (20, 30] joins
// (10, 20] on its left and (30, 40] on its right to (10, 40]. The argument "newest" is the key's
// last ID.
func (s *state) addRun(w Writer, run store.Run, newest int64) {
	var merged int64 // the number of neighbours whose rows disappear

	leftName := runName(run.Before)
	if row := w.Row(leftName); row != nil {
		run.Before = parseRun(leftName, row).Before
		w.DeleteRow(leftName)
		merged++
	}

	if mayHaveRight := run.Last < newest; mayHaveRight {
		if right, ok := nextRun(w, run.Last); ok && right.Before == run.Last {
			run.Last = right.Last // The new row gets the neighbour's name, and overwrites its row.
			merged++
		}
	}

	w.PutRow(runName(run.Last), []int64{run.Before})
	s.added += 1 - merged
}

// Delete implements store.Versions.DeleteVersions. It deletes the messages with the given IDs. With
// byAnyID, the ID of a replaced version stands for the current version of its series.
func Delete(w Writer, ids []int64, byAnyID bool) []store.Version {
	deleted, missing := deleteStored(w, ids)
	if !byAnyID {
		return deleted
	}
	current, _ := deleteStored(w, findNewest(w, missing))
	return append(deleted, current...)
}

// deleteStored deletes the messages with exactly the given IDs, and returns the IDs that name none.
// A series ends with its current version.
func deleteStored(w Writer, ids []int64) (deleted []store.Version, missing []int64) {
	for _, id := range ids {
		m := w.Message(id)
		if m == nil {
			missing = append(missing, id)
			continue
		}
		w.DeleteMessage(id)
		deleted = append(deleted, store.VersionOf(m))

		if m.Meta.IsVersion() {
			hash := hashOf(store.SeriesOf(m))
			if wasCurrent := lastOf(w.Row(seriesPrefix+hash)) == id; wasCurrent {
				deleteSeries(w, hash)
			}
		}
	}
	return deleted, missing
}
