package lineage

import (
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Current implements store.Versions.CurrentVersion.
func Current(r Reader, q store.VersionQuery) *message.Message {
	if q.Name != "" {
		return currentOf(r, r.Row(seriesPrefix+hashOf(q.Name)))
	}
	if m := r.Message(q.ID); m != nil {
		return m
	}
	// The first ID of a message without a name needs no search.
	if row := r.Row(seriesPrefix + hashOf(store.SeriesOf(&message.Message{ID: q.ID}))); row != nil {
		return currentOf(r, row)
	}
	return currentOf(r, findNewest(r, []int64{q.ID}))
}

// currentOf returns the message with the last of the IDs, or nil.
func currentOf(r Reader, ids []int64) *message.Message {
	if len(ids) == 0 {
		return nil
	}
	return r.Message(lastOf(ids))
}

// findNewest returns the newest ID of each series that has one of the given IDs.
func findNewest(r Reader, ids []int64) (newest []int64) {
	if len(ids) == 0 {
		return nil
	}
	for name, row := range r.Rows(seriesPrefix, "") {
		if slices.ContainsFunc(ids, func(id int64) bool { return hasID(r, name[1:], row, id) }) {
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
	if len(row) > 1 && row[0] < id && id < row[1] {
		for _, chunk := range r.Rows(chunkPrefix+hash, encodeID(id)) {
			return slices.Contains(chunk, id)
		}
	}
	return slices.Contains(row, id)
}

// SkipReplaced implements store.Versions.SkipReplaced.
func SkipReplaced(r Reader, ids []int64) []int64 {
	skipped := slices.Clone(ids)
	for i, id := range ids {
		if run, ok := nextRun(r, id); ok {
			skipped[i] = min(id, run.Before)
		}
	}
	return skipped
}

// nextRun returns the first run that ends with the given ID or later.
func nextRun(r Reader, id int64) (run store.Run, ok bool) {
	for name, row := range r.Rows(runPrefix, encodeID(id)) {
		return store.Run{Before: row[0], Last: decodeID(name[1:])}, true
	}
	return run, false
}
