package lineage

import (
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A series is the list of all versions of one message. Only the newest version stays stored, and
// rows of numbers keep the IDs of all of them.
//
// The row of a series has the ID at which the series begins, shown before the bar, and then the IDs
// of its newest versions. A replacement rewrites that row, so it must stay short: when it is full,
// the versions move to a row of their own, a chunk. If store.IDsPerChunk were 3, a series would
// grow so:
//
//	New version  Row              Chunks
//	10           10 | 10
//	20           10 | 10 20
//	30           10 | 10 20 30
//	40           10 | 40          10 20 30

// series is the state of a series before a version is added to it.
type series struct {
	hash    string
	current *message.Message // the message that the new version replaces, or nil
	row     []int64          // nil if the new version begins the series
	isStale bool             // rows are left of an earlier series with this hash, whose message is gone
}

// isRowFull reports whether the next version moves the IDs of the row to a chunk.
func (x series) isRowFull() bool {
	versions := len(x.row) - 1 // The first number is the ID at which the series begins.
	return versions >= store.IDsPerChunk
}

// readSeries returns the series to which the message "next" belongs.
func readSeries(r Reader, next *message.Message) series {
	hash := hashOf(store.SeriesOf(next))
	row := r.Row(seriesPrefix + hash)
	if current := currentOf(r, row); current != nil {
		return series{hash: hash, current: current, row: row}
	}

	// The series has no current version, so it begins anew.
	isStale := row != nil
	if next.Meta.IsEdit() { // It may be the first edit of a plain message, which has no row.
		return series{hash: hash, current: r.Message(next.Meta.First), isStale: isStale}
	}
	return series{hash: hash, isStale: isStale}
}

// writeID adds the ID of m to the rows of the series.
func (x series) writeID(w Writer, m *message.Message) {
	if x.isStale {
		deleteSeries(w, x.hash)
	}

	var row []int64
	switch {
	case x.row == nil && m.Meta.IsEdit(): // The edited message begins the series, and is a version too.
		row = []int64{m.FirstID(), m.FirstID(), m.ID}
	case x.row == nil: // m is the first version.
		row = []int64{m.FirstID(), m.ID}
	case x.isRowFull():
		putChunk(w, x.hash, x.row[1:])
		row = []int64{x.row[0], m.ID}
	default:
		row = append(slices.Clip(x.row), m.ID) // Clip makes append copy the Reader's numbers.
	}
	w.PutRow(seriesPrefix+x.hash, row)
}
