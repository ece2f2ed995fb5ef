package auditlog

import "slices"

// A kind is a category of audit entries. When the list of recent entries is full, the kind with the
// most entries loses its oldest entry.
type kind struct {
	action         string
	isAboutMessage bool // the action names single messages, and not a whole key
}

// recent holds at most maxEntries entries, oldest first within each kind. A further entry displaces
// the oldest one of the most frequent kind. So routine actions, such as edits or a worker's XDEL,
// cannot displace rare ones, such as erasures. The zero value is empty.
type recent struct {
	byKind map[kind][]Entry
	count  int
}

// add adds an entry that is newer than all others.
func (r *recent) add(e Entry) {
	if r.byKind == nil {
		r.byKind = map[kind][]Entry{}
	}
	k := kind{action: e.Action, isAboutMessage: len(e.Messages) > 0}
	r.byKind[k] = append(r.byKind[k], e)
	if r.count < maxEntries {
		r.count++
		return
	}

	largest := k
	for other, entries := range r.byKind {
		if len(entries) > len(r.byKind[largest]) {
			largest = other
		}
	}
	r.byKind[largest][0] = Entry{} // This frees the entry's texts.
	r.byKind[largest] = r.byKind[largest][1:]
	if len(r.byKind[largest]) == 0 {
		delete(r.byKind, largest)
	}
}

// find returns the newest wanted entries, newest first, up to the given limit.
func (r *recent) find(limit int, isWanted func(*Entry) bool) (found []Entry) {
	for _, entries := range r.byKind {
		foundOfKind := 0
		for i := len(entries) - 1; i >= 0 && foundOfKind < limit; i-- {
			if isWanted(&entries[i]) {
				found = append(found, entries[i])
				foundOfKind++
			}
		}
	}
	slices.SortFunc(found, func(a, b Entry) int { return a.Compare(&b) })
	return found[:min(len(found), max(limit, 0))]
}
