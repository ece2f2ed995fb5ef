package lineage

import (
	"slices"
	"time"
)

// Messages expire or are trimmed without a change to the rows that describe their versions, so
// outdated rows pile up. This file removes them. In the example of the package comment:
//
//	Row                    Describes                          Outdated when
//	r 30     20            a run of replaced IDs, up to 30    40 is gone, whose Prev names 30
//	s price  10 10 30 40   a series, the versions of "price"  40 is gone, its current version
//
// A long series keeps its older IDs in further rows, its chunks. They are removed with the series.
// Only a series of signals also loses old chunks while it is in use; see forgetChunks.

// Each time pruneInterval rows have been added to a key, a replacement examines up to pruneRows
// runs and as many series. So outdated rows are removed faster than new rows are added, and no
// commit takes long.
const (
	pruneInterval = 32
	pruneRows     = 3 * pruneInterval
)

// pruneIfDue removes some of the outdated rows. Each call continues where the previous one stopped.
func (s *state) pruneIfDue(w Writer) {
	if s.added < pruneInterval {
		return
	}
	s.added = 0
	s.pruneSeries(w)
	s.pruneRuns(w)
}

func (s *state) pruneSeries(w Writer) {
	names, next := nextNames(w, seriesPrefix, s.seriesCursor)
	s.seriesCursor = next
	for _, name := range names {
		if currentOf(w, w.Row(name)) == nil {
			deleteSeries(w, name[len(seriesPrefix):])
		}
	}
}

func (s *state) pruneRuns(w Writer) {
	names, next := nextNames(w, runPrefix, s.runCursor)
	s.runCursor = next
	for _, name := range names {
		last := decodeID(name[len(runPrefix):])
		// s.adopted is the last version that was stored without updating the rows, and was added to
		// them later (adoptUpTo). Up to that ID, a successor may have been replaced although no run
		// says so. A reader that skips it still needs this run, so its absence proves nothing.
		if last > s.adopted && !hasSuccessor(w, last) {
			w.DeleteRow(name)
		}
	}
}

// maxForgottenChunks limits the work of a commit in a long series that was never pruned.
const maxForgottenChunks = 512

// forgetChunks removes the chunks of a series that have only IDs below the given one. It keeps the
// first chunk, from which Export takes the ID with which the series begins. The argument "hash"
// identifies the series, and "below" is the lowest ID that it must keep (store.SignalIDsFrom).
//
// This is not part of pruneIfDue, but happens whenever a series gets a new chunk. A signal may be
// replaced forever, so its series would never be outdated, and would grow without end.
func forgetChunks(w Writer, hash string, below int64) {
	if below == 0 {
		return // The series keeps all its IDs.
	}
	var names []string
	for name, ids := range w.Rows(chunkPrefix+hash, "") {
		isNeeded := lastOf(ids) >= below // Later chunks have higher IDs, so they are needed too.
		if isNeeded || len(names) > maxForgottenChunks {
			break
		}
		names = append(names, name)
	}
	if len(names) > 1 {
		deleteNamed(w, names[1:]) // all but the first chunk
	}
}

// nextNames returns the names of up to pruneRows rows from the cursor on, and the cursor for the
// next call. A cursor is the first eight bytes of a name after its prefix, as a number.
func nextNames(r Reader, prefix string, cursor int64) (names []string, next int64) {
	for name := range r.Rows(prefix, encodeID(cursor)) {
		if len(names) == pruneRows {
			return names, decodeID(name[len(prefix):])
		}
		names = append(names, name)
	}
	return names, 0 // The next call begins at the first row again.
}

// hasSuccessor reports whether the message that directly followed the given ID is still stored.
func hasSuccessor(r Reader, id int64) bool {
	for m := range r.MessagesAfter(id) {
		return m.Prev == id // Only the first message matters.
	}
	return false
}

// Clear removes all rows of a key.
func Clear(w Writer) {
	if w.Row(stateName) != nil {
		deleteRows(w, "")
	}
}

// ClearIfExpired removes all rows of a key if all its versions have expired.
func ClearIfExpired(w Writer, now time.Time) {
	s := readState(w)
	hasVersions := s.indexed > 0 // Otherwise the key has no rows, and all fields of s are 0.
	if hasVersions && s.expires <= now.UnixMilli() {
		deleteRows(w, "")
	}
}

func deleteSeries(w Writer, hash string) {
	w.DeleteRow(seriesPrefix + hash)
	deleteRows(w, chunkPrefix+hash)
}

func deleteRows(w Writer, prefix string) {
	var names []string
	for name := range w.Rows(prefix, "") {
		names = append(names, name)
	}
	deleteNamed(w, names)
}

// deleteNamed deletes the rows with the given sorted names.
func deleteNamed(w Writer, names []string) {
	for _, name := range slices.Backward(names) { // A sorted slice shrinks fastest from its end.
		w.DeleteRow(name)
	}
}
