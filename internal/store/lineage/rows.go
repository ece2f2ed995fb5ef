package lineage

import (
	"crypto/sha256"
	"encoding/binary"

	"gopush/internal/store"
)

// A row is a list of numbers with a name. A series has the IDs of all versions of one message: the
// newest in its own row, and older ones in chunks. A run is a range of IDs whose messages were all
// replaced. The package comment has an example.
const (
	stateName    = "a" // a            the fields of state
	chunkPrefix  = "c" // c HASH LAST  older IDs of the series HASH, ending with LAST
	runPrefix    = "r" // r LAST       one number, BEFORE, for the run BEFORE < ID <= LAST
	seriesPrefix = "s" // s HASH       the ID at which the series begins, and then its newest IDs
)

// state is the row that every key with versions has.
type state struct {
	indexed int64 // all versions up to this ID are in their series
	adopted int64 // the ID of the last version that adoptUpTo has found; see store.Lineage
	expires int64 // no version expires after this time, in Unix milliseconds
	added   int64 // the number of series and runs that were added since the last pruning
	// The next pruning continues at the rows whose names, after the prefix, begin with these
	// numbers.
	runCursor, seriesCursor int64
}

func readState(r Reader) state {
	var n [6]int64 // in the order of the fields; all 0 if the key has no versions
	copy(n[:], r.Row(stateName))
	return state{n[0], n[1], n[2], n[3], n[4], n[5]}
}

func (s *state) save(w Writer) {
	w.PutRow(stateName, []int64{s.indexed, s.adopted, s.expires, s.added, s.runCursor, s.seriesCursor})
}

// hashOf returns the HASH in the names of the rows of a series.
func hashOf(series string) string {
	sum := sha256.Sum256([]byte(series))
	return string(sum[:16])
}

// encodeID returns id as a part of a row's name. These parts sort in the order of their IDs.
func encodeID(id int64) string { return string(binary.BigEndian.AppendUint64(nil, uint64(id))) }

// decodeID returns the number in the first eight bytes of s.
func decodeID(s string) int64 {
	var b [8]byte
	copy(b[:], s)
	return int64(binary.BigEndian.Uint64(b[:]))
}

func runName(last int64) string { return runPrefix + encodeID(last) }

// parseRun returns the run that a row describes.
func parseRun(name string, row []int64) store.Run {
	return store.Run{Before: row[0], Last: decodeID(name[len(runPrefix):])}
}

// lastOf returns the last of the IDs, or 0.
func lastOf(ids []int64) int64 {
	if len(ids) == 0 {
		return 0
	}
	return ids[len(ids)-1]
}

func putChunk(w Writer, hash string, ids []int64) {
	w.PutRow(chunkPrefix+hash+encodeID(lastOf(ids)), ids)
}

// Export returns the lineage of a key. It reads no messages.
func Export(r Reader) (l store.Lineage) {
	if r.Row(stateName) == nil {
		return l
	}
	l.Adopted = readState(r).adopted
	for name, row := range r.Rows(runPrefix, "") {
		l.Runs = append(l.Runs, parseRun(name, row))
	}
	for name, row := range r.Rows(seriesPrefix, "") {
		hash := name[len(seriesPrefix):]
		var older []int64
		for _, chunk := range r.Rows(chunkPrefix+hash, "") {
			older = append(older, chunk...)
		}
		if len(row) > 1 {
			newest := row[1:] // row[0] is repeated in the IDs that follow, or in the first chunk.
			l.Series = append(l.Series, append(older, newest...))
		}
	}
	return l
}

// Import stores the next series of a key that is being copied.
func Import(w Writer, r *store.SeriesRecord) {
	hash := hashOf(r.Series)
	full, newest := r.Chunks()
	for _, chunk := range full {
		putChunk(w, hash, chunk)
	}
	w.PutRow(seriesPrefix+hash, append([]int64{r.IDs[0]}, newest...))
	for _, run := range r.Runs {
		w.PutRow(runName(run.Last), []int64{run.Before})
	}

	s := readState(w)
	s.indexed = lastOf(newest)
	s.adopted = r.Adopted
	s.expires = max(s.expires, r.Expires.UnixMilli())
	s.save(w)
}
