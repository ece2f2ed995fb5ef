package lineage

import (
	"slices"
	"strings"

	"gopush/internal/message"
	"gopush/internal/store"
)

// This file answers queries from the rows that the package comment shows. The row of a series (all
// versions of one message) ends with the ID of its current version. So a query by name reads one
// row, but a query by the ID of a replaced version may have to search all series.

// Current implements store.Versions.CurrentVersion. It returns the current version of the series
// with the name q.Name or, without a name, of the series that has or had a message with the ID
// q.ID.
func Current(r Reader, q store.VersionQuery) *message.Message {
	if q.Name != "" {
		return currentOf(r, rowOfSeries(r, q.Name))
	}
	if m := r.Message(q.ID); m != nil {
		return m // A message that is still stored is current.
	}

	// A series without a name is named after its first ID, so that ID needs no search.
	if row := rowOfSeries(r, store.SeriesOf(&message.Message{ID: q.ID})); row != nil {
		return currentOf(r, row)
	}
	return currentOf(r, findNewest(r, []int64{q.ID}))
}

// rowOfSeries returns the row of a series, or nil. The argument is a result of store.SeriesOf.
func rowOfSeries(r Reader, series string) []int64 { return r.Row(seriesPrefix + hashOf(series)) }

// currentOf returns the message with the last of the IDs, or nil.
func currentOf(r Reader, ids []int64) *message.Message {
	if len(ids) == 0 {
		return nil
	}
	return r.Message(lastOf(ids))
}

// findNewest returns the newest ID of each series that has one of the given IDs. No row leads from
// an ID to its series, so it searches all series.
func findNewest(r Reader, ids []int64) (newest []int64) {
	if len(ids) == 0 {
		return nil
	}
	for name, row := range r.Rows(seriesPrefix, "") {
		hash := strings.TrimPrefix(name, seriesPrefix)
		isInSeries := func(id int64) bool { return hasID(r, hash, row, id) }
		if slices.ContainsFunc(ids, isInSeries) {
			newest = append(newest, lastOf(row))
		}
		if len(newest) == len(ids) {
			break
		}
	}
	return newest
}

// hasID reports whether the series with the given hash and row has the ID.
func hasID(r Reader, hash string, row []int64, id int64) bool {
	// The row has the first ID and the newest ones. With the row 10 70 80, the IDs between 10 and
	// 70 have moved to chunks, which are further rows of the series (see series.go).
	mayBeInChunk := len(row) > 1 && row[0] < id && id < row[1]
	if !mayBeInChunk {
		return slices.Contains(row, id)
	}

	// A chunk is named after its last ID, so only one can have the ID.
	_, chunk := firstRow(r, chunkPrefix+hash, encodeID(id))
	return slices.Contains(chunk, id)
}

// firstRow returns the first row that r.Rows yields. If there is none, the row is nil.
func firstRow(r Reader, prefix, from string) (name string, row []int64) {
	for name, row := range r.Rows(prefix, from) {
		return name, row
	}
	return "", nil
}

// SkipReplaced implements store.Versions.SkipReplaced. It maps each ID in a run, a range of
// replaced messages, to the ID before that run. With the run (20, 40], the IDs 10, 30 and 50 become
// 10, 20 and 50.
func SkipReplaced(r Reader, ids []int64) []int64 {
	skipped := slices.Clone(ids)
	for i, id := range ids {
		if run, ok := nextRun(r, id); ok && run.Before < id {
			skipped[i] = run.Before
		}
	}
	return skipped
}

// nextRun returns the first run that ends with the given ID or later.
func nextRun(r Reader, id int64) (run store.Run, ok bool) {
	name, row := firstRow(r, runPrefix, encodeID(id))
	if row == nil {
		return store.Run{}, false
	}
	return parseRun(name, row), true
}
