package lineage

import (
	"slices"
	"time"
)

// Each time pruneInterval rows have been added to a key, a replacement examines up to pruneRows
// runs and as many series. So outdated rows are removed faster than new rows are added, and no
// commit takes long.
const (
	pruneInterval = 32
	pruneRows     = 3 * pruneInterval
)

// prune removes some of the rows that are no longer needed:
//   - A series is outdated when its current version is gone.
//   - A run is outdated when the message after it is gone, because only that message names the run
//     in Prev. Runs up to s.adopted are kept; see store.Lineage.Adopted.
func (s *state) prune(w Writer) {
	s.added = 0
	for _, name := range nextNames(w, seriesPrefix, &s.seriesCursor) {
		if currentOf(w, w.Row(name)) == nil {
			deleteSeries(w, name[len(seriesPrefix):])
		}
	}
	for _, name := range nextNames(w, runPrefix, &s.runCursor) {
		if last := decodeID(name[len(runPrefix):]); last > s.adopted && !hasSuccessor(w, last) {
			w.DeleteRow(name)
		}
	}
}

// maxForgottenChunks limits the work of a commit in a long series that was never pruned.
const maxForgottenChunks = 512

// forgetChunks removes the chunks of a series that have only IDs below the given one. It keeps the
// first chunk, from which Export takes the ID with which the series begins.
func forgetChunks(w Writer, hash string, below int64) {
	if below == 0 {
		return // The series keeps all its IDs.
	}
	var names []string
	for name, ids := range w.Rows(chunkPrefix+hash, "") {
		if lastOf(ids) >= below || len(names) > maxForgottenChunks {
			break
		}
		names = append(names, name)
	}
	for i := len(names) - 1; i > 0; i-- { // names[0] is the first chunk.
		w.DeleteRow(names[i])
	}
}

// nextNames returns the names of the next rows to examine, and advances the cursor. The cursor holds
// the first eight bytes of a name after its prefix. After the last row, it returns to the beginning.
func nextNames(r Reader, prefix string, cursor *int64) (names []string) {
	for name := range r.Rows(prefix, encodeID(*cursor)) {
		if len(names) == pruneRows {
			*cursor = decodeID(name[len(prefix):])
			return names
		}
		names = append(names, name)
	}
	*cursor = 0
	return names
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
	if s := readState(w); s.indexed > 0 && s.expires <= now.UnixMilli() {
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
	for _, name := range slices.Backward(names) { // A sorted slice shrinks fastest from its end.
		w.DeleteRow(name)
	}
}
