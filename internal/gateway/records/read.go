package records

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math"
	"slices"
	"time"
)

const (
	maxEntriesRead = 1 << 14 // approximate limit of entries read per query, newest first
	// maxUncertain limits the records with IsKeyUncertain in one result. It applies separately to
	// subscriptions and to refusals.
	maxUncertain = 16
	// how often a query tries to read the files, which may be replaced meanwhile
	maxReadAttempts = 5
)

// A Query selects the newest records of a key.
type Query struct {
	Key string
	// User leaves out the subscriptions and reads of other users, unless it is empty. It has the form
	// of UserOf. Refused attempts are never left out.
	User  string
	Limit int
}

// A filter selects the entries that a Query needs. It works on the encoded entries, because a key
// may have those of a whole crowd. The zero value selects all entries.
type filter struct {
	user string // Query.User

	// An entry of kindEnd has no user, so it is selected by its connection. The entries that name
	// the user's connections may be in older files, so this takes a second pass.
	connections    map[uint64]bool // nil in the first pass
	hasSkippedEnds bool
}

// selects reports whether the query needs the entry b, which splitEntry has returned.
func (f *filter) selects(b []byte) bool {
	if f.user == "" {
		return true
	}
	if entryKind(b) != kindEnd {
		user := subscriberOf(b)
		return len(user) == 0 || string(user) == f.user
	}
	if f.connections == nil {
		f.hasSkippedEnds = true
		return false
	}
	return f.connections[entryConnection(b)]
}

// Find returns records of the connections that subscribed to q.Key, newest first. The returned time
// says how far back the records reach: connections that ended earlier are not included. The
// function isOpen must report whether a connection is still open and belongs to q.User, if that is
// set. The caller completes the records of open connections with Record.Continue. Find fails if ctx
// ends or the store is closed.
func (s *Store) Find(ctx context.Context, q Query, isOpen func(connection uint64) bool) (found []Record, since time.Time, err error) {
	name, limit := nameOf(q.Key), q.Limit
	if q.User != "" {
		limit = math.MaxInt // Some records get their user only when they are completed.
	}
	all, since, err := s.readEntries(ctx, filter{user: q.User}, []uint64{nameNode, nameOtherKeys, min(name, nameUnknownKey), max(name, nameUnknownKey)})
	if err != nil {
		return nil, since, err
	}
	all[nameUnknownKey] = append(all[nameUnknownKey], s.pendingRefusals(nameUnknownKey)...)
	all[name] = append(all[name], s.pendingRefusals(name)...)
	known := newest(assembleRecords(all[name]), limit)
	others := newest(removeKnown(assembleRecords(all[nameOtherKeys]), known), min(limit, maxUncertain))
	others = append(others, newest(assembleRecords(all[nameUnknownKey]), min(limit, maxUncertain))...)
	for _, r := range others {
		r.IsKeyUncertain = true
	}
	known = newest(append(known, others...), limit)
	for _, r := range known {
		if r.Refused == 0 {
			if next := nextStart(all[nameNode], r.firstAt); next != nil {
				r.estimateKillTime(next)
			}
		}
	}
	completeSince, err := s.complete(ctx, known, name, isOpen)
	if err != nil {
		return nil, since, err
	}
	if q.User != "" {
		known = slices.DeleteFunc(known, func(r *partialRecord) bool {
			return r.User != q.User && r.Refused == 0 && !isOpen(r.Connection)
		})
		known = known[:min(len(known), q.Limit)]
		if completeSince.After(since) {
			since = completeSince // The users of earlier records may be unknown.
		}
	}

	for _, r := range known {
		if !r.Ended.IsZero() {
			r.KilledBefore, r.AliveAt = time.Time{}, time.Time{}
		}
		r.Open = r.IsKeyUncertain && r.Refused == 0 && r.Ended.IsZero() && r.KilledBefore.IsZero()
		found = append(found, r.Record)
	}
	return found, since, nil
}

// entriesByName groups entries by the hash under which they are stored (see nameOf), oldest first.
type entriesByName map[uint64][]entry

// readEntries returns the entries that are stored under the given names (see nameOf), which must be
// sorted, as far as f selects them. If there are very many entries, it returns only the newest. No
// entry after the returned time is missing.
func (s *Store) readEntries(ctx context.Context, f filter, names []uint64) (all entriesByName, since time.Time, err error) {
	var damaged *file
	for range maxReadAttempts {
		files, err := s.listFiles(ctx, damaged)
		if err != nil {
			return all, since, err
		}
		var at int64
		all, at, damaged, err = s.readSelected(files, f, names)
		switch {
		case err == nil:
			return all, time.UnixMilli(at).UTC(), nil
		case errors.Is(err, fs.ErrNotExist):
			damaged = nil // the log was converted into a table meanwhile
		}
	}
	return all, since, errors.New("records of connections change too fast, or cannot be read: try again")
}

// listFiles tells Run to write the pending entries, and returns the current list of files. If a
// damaged file is given, Run removes that file first.
func (s *Store) listFiles(ctx context.Context, damaged *file) ([]file, error) {
	reply := make(chan []file, 1)
	select {
	case s.listRequests <- listRequest{damaged, reply}:
		return <-reply, nil
	case <-s.closed:
		return nil, errors.New("records of connections are closed: the node stops")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readSelected calls readFiles for each pass that f needs.
func (s *Store) readSelected(files []file, f filter, names []uint64) (all entriesByName, since int64, unreadable *file, err error) {
	all, since, unreadable, err = s.readFiles(files, &f, names)
	if err != nil || !f.hasSkippedEnds {
		return all, since, unreadable, err
	}
	f.connections = map[uint64]bool{}
	for _, entries := range all {
		for i := range entries {
			if e := &entries[i]; e.kind == kindBegin || e.kind == kindAdditional {
				f.connections[e.connection] = true
			}
		}
	}
	if len(f.connections) == 0 {
		return all, since, nil, nil
	}
	return s.readFiles(files, &f, names)
}

// readFiles reads the files from the newest to the oldest, until it has maxEntriesRead entries. No
// entry after the returned time, in Unix milliseconds, is missing. If a file cannot be read,
// readFiles returns that file with the error.
func (s *Store) readFiles(files []file, f *filter, names []uint64) (all entriesByName, since int64, unreadable *file, err error) {
	all = make(entriesByName)
	since = s.cfg.Now().UnixMilli()
	total := 0
	for i := len(files) - 1; i >= 0 && total < maxEntriesRead; i-- {
		part := make(entriesByName)
		err := files[i].find(s.dir.fs, s.dir.dir, names, f, func(b []byte) {
			// Skip the entries that only a later version can parse.
			if e, err := parseEntry(b); err == nil {
				e.positions = slices.Clone(e.positions)
				part[e.name] = append(part[e.name], e)
			}
		})
		if err != nil {
			return all, 0, &files[i], err
		}
		since = files[i].createdAt
		for name, entries := range part {
			total += len(entries)
			all[name] = append(entries, all[name]...)
		}
	}
	return all, since, nil, nil
}

// partialRecord is a record that is being assembled from entries.
type partialRecord struct {
	Record
	firstAt            int64 // time of the record's first entry, in Unix milliseconds
	hasConnectionEntry bool  // the connection's details are in a separate entry

	restartedAt time.Time // the next start of the node; zero if there was none
}

// assembleRecords combines the entries of a key into records.
func assembleRecords(all []entry) (found []*partialRecord) {
	open := make(map[uint64]*partialRecord)
	for i := range all {
		e := &all[i]
		r := open[e.connection]
		if e.kind != kindEnd || r == nil {
			r = newPartialRecord(e)
			found = append(found, r)
		}
		switch e.kind {
		case kindBegin, kindAdditional:
			open[e.connection] = r
		case kindEnd:
			r.setEnd(e, e.sent)
			delete(open, e.connection)
		}
	}
	return found
}

// newPartialRecord starts a record with the entry e. If e is of kindEnd, the entry for the start
// of the subscription no longer exists.
func newPartialRecord(e *entry) *partialRecord {
	r := &partialRecord{firstAt: e.at, hasConnectionEntry: e.kind == kindAdditional}
	r.Connection, r.From, r.Device = e.connection, e.startID, e.device
	r.Began = time.UnixMilli(e.at).UTC()
	r.Unacknowledged, r.HasFilter = -1, e.kind != kindEnd && e.flags&flagFiltered != 0
	switch {
	case e.kind == kindEnd:
		r.After = AfterUnknown
		r.Began = r.Began.Add(-time.Duration(e.connectedSeconds) * time.Second)
	case e.flags&flagResumed != 0:
		r.After = e.startID
	default:
		r.After = AfterNothing
	}
	if e.kind == kindRefusal {
		r.Refused = int(e.count)
		r.Ended = r.Began.Add(time.Duration(e.spanMillis) * time.Millisecond)
		r.Reason = valueAt(reasons, e.reason)
	}
	r.setConnectionDetails(e)
	return r
}

// setConnectionDetails copies the details of the connection from e.
func (r *partialRecord) setConnectionDetails(e *entry) {
	r.Address = e.address
	r.Proxied = e.flags&flagProxied != 0
	r.Protocol = valueAt(protocols, e.protocol)
	r.Token = e.token
	r.User = e.user
}

func (r *partialRecord) setEnd(e *entry, sent int64) {
	r.Ended = time.UnixMilli(e.at).UTC()
	r.Reason, r.Silent = valueAt(reasons, e.reason), time.Duration(e.idleSeconds)*time.Second
	r.Unsent, r.Unacknowledged = int(e.unsent), int(e.unacknowledged)
	r.Skipped = e.flags&flagSkipped != 0
	if sent != r.From {
		r.Sent, r.Confirmed = sent, e.confirmed
	}
	if r.Confirmed == r.From {
		r.Confirmed = 0
	}
}

// newest sorts the given records, newest first, and returns at most limit of them.
func newest(all []*partialRecord, limit int) []*partialRecord {
	slices.SortStableFunc(all, func(a, b *partialRecord) int { return b.Began.Compare(a.Began) })
	return all[:min(len(all), limit)]
}

// removeKnown filters the first list, which has records that may or may not concern a key. It
// removes the connections for which the second list shows that they subscribed to the key and never
// unsubscribed.
func removeKnown(others, known []*partialRecord) []*partialRecord {
	subscribes := make(map[uint64]bool)
	for _, r := range known {
		subscribes[r.Connection] = r.Refused == 0 && r.Reason != Unsubscribed
	}
	return slices.DeleteFunc(others, func(r *partialRecord) bool { return subscribes[r.Connection] })
}

// complete fills in the records of connections with several keys. The address and the end of these
// connections are in separate entries, stored under nameOfConnection. The parameter "name" is the
// hash of the key that the records are about. No entry after the returned time is missing.
func (s *Store) complete(ctx context.Context, all []*partialRecord, name uint64, isOpen func(uint64) bool) (since time.Time, err error) {
	var names []uint64
	for _, r := range all {
		if r.Ended.IsZero() && r.Refused == 0 && (!r.KilledBefore.IsZero() || !isOpen(r.Connection)) || r.hasConnectionEntry && !r.Ended.IsZero() {
			names = append(names, nameOfConnection(r.Connection))
		}
	}
	if len(names) == 0 {
		return since, nil
	}
	slices.Sort(names)
	found, since, err := s.readEntries(ctx, filter{}, slices.Compact(names))
	if err != nil {
		return since, err
	}
	for _, r := range all {
		r.complete(found[nameOfConnection(r.Connection)], name)
	}
	return since, nil
}

// complete fills in r from the entries of its connection. It ignores entries after a restart of the
// node, because the connection number may have been reused.
func (r *partialRecord) complete(all []entry, name uint64) {
	if r.IsKeyUncertain {
		name = nameOtherKeys
	}
	for i := range all {
		switch e := &all[i]; {
		case !r.restartedAt.IsZero() && e.at >= r.restartedAt.UnixMilli():
			return
		case e.kind == kindBegin && r.hasConnectionEntry && e.at <= r.firstAt:
			r.setConnectionDetails(e)
		case e.kind == kindBegin && r.User == "" && e.at >= r.firstAt:
			r.User = e.user // The client has got its user after it had subscribed.
		case e.kind == kindEnd && r.Ended.IsZero() && r.Refused == 0 && e.at >= r.firstAt:
			sent, _ := e.positionOf(name)
			r.setEnd(e, cmp.Or(sent, r.From))
			return
		}
	}
}

// nextStart returns the first start of the node after the given time in Unix ms, or nil.
func nextStart(starts []entry, after int64) *entry {
	for i := range starts {
		if starts[i].at > after {
			return &starts[i]
		}
	}
	return nil
}
