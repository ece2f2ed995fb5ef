package records

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"
)

const (
	maxRead    = 1 << 14 // approximate limit of entries read per query, newest first
	maxPerhaps = 16      // limit of records with Perhaps from each of two sources
	tries      = 5       // attempts to read, since files may be replaced meanwhile
)

// Of returns up to limit records of the connections that subscribed to key, newest first.
// Connections that ended before since are not included. The function isOpen reports whether a
// connection is still open; the caller completes the records of such connections with
// Record.Continue. Of fails if ctx ends or the store is closed.
func (s *Store) Of(ctx context.Context, key string, limit int, isOpen func(connection uint64) bool) (found []Record, since time.Time, err error) {
	name := nameOf(key)
	all, since, err := s.read(ctx, []uint64{ofNode, ofOthers, min(name, unnamed), max(name, unnamed)})
	if err != nil {
		return nil, since, err
	}
	all.of[unnamed] = append(all.of[unnamed], s.refusalsOf(unnamed)...)
	all.of[name] = append(all.of[name], s.refusalsOf(name)...)
	known := newest(join(all.of[name]), limit)
	others := newest(without(join(all.of[ofOthers]), known), min(limit, maxPerhaps))
	others = append(others, newest(join(all.of[unnamed]), min(limit, maxPerhaps))...)
	for _, h := range others {
		h.Perhaps = true
	}
	known = newest(append(known, others...), limit)
	for _, h := range known {
		if h.Refused == 0 {
			if next := nextStart(all.of[ofNode], h.at); next != nil {
				h.setGone(next)
			}
		}
	}
	if err := s.complete(ctx, known, name, isOpen); err != nil {
		return nil, since, err
	}
	for _, h := range known {
		if !h.Ended.IsZero() {
			h.GoneBy, h.AliveAt = time.Time{}, time.Time{}
		}
		h.Open = h.Perhaps && h.Refused == 0 && h.Ended.IsZero() && h.GoneBy.IsZero()
		found = append(found, h.Record)
	}
	return found, since, nil
}

// entries holds entries by name, oldest first.
type entries struct {
	of map[uint64][]entry
}

// read returns the entries with the given names, which must be sorted. If there are very many, it
// returns only the newest. The result is complete from the time since onward.
func (s *Store) read(ctx context.Context, names []uint64) (all entries, since time.Time, err error) {
	var damaged *file
	for range tries {
		files, err := s.ask(ctx, damaged)
		if err != nil {
			return all, since, err
		}
		var at int64
		all, at, damaged, err = s.readFiles(files, names)
		switch {
		case err == nil:
			return all, time.UnixMilli(at).UTC(), nil
		case errors.Is(err, fs.ErrNotExist):
			damaged = nil // the log was converted into a table meanwhile
		}
	}
	return all, since, errors.New("records of connections change too fast, or cannot be read: try again")
}

// ask tells Run to write the pending entries, and returns the current list of files. If damaged is
// not nil, Run removes that file first.
func (s *Store) ask(ctx context.Context, damaged *file) ([]file, error) {
	answer := make(chan []file, 1)
	select {
	case s.questions <- question{damaged, answer}:
		return <-answer, nil
	case <-s.ended:
		return nil, errors.New("records of connections are closed: the node stops")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readFiles reads the files from the newest to the oldest, until it has maxRead entries. The result
// is complete from the time since onward. If a file cannot be read, readFiles returns it with the
// error.
func (s *Store) readFiles(files []file, names []uint64) (all entries, since int64, unreadable *file, err error) {
	all.of = make(map[uint64][]entry)
	since = s.cfg.Now().UnixMilli()
	total := 0
	for i := len(files) - 1; i >= 0 && total < maxRead; i-- {
		part := make(map[uint64][]entry)
		err := files[i].find(s.files.in, s.files.dir, names, func(b []byte) {
			if e, err := parse(b); err == nil { // skip entries that only a later version can parse
				e.positions = slices.Clone(e.positions)
				part[e.name] = append(part[e.name], e)
			}
		})
		if err != nil {
			return all, 0, &files[i], err
		}
		since = files[i].began
		for name, entries := range part {
			total += len(entries)
			all.of[name] = append(entries, all.of[name]...)
		}
	}
	return all, since, nil, nil
}

// history is a record that is being assembled from entries.
type history struct {
	Record
	at       int64 // time of its first entry, in Unix ms
	isShared bool  // the connection's details are in a separate entry

	restarted time.Time // the next start of the node; zero if there was none
}

// join combines the entries of a key into records.
func join(all []entry) (found []*history) {
	open := make(map[uint64]*history)
	for i := range all {
		e := &all[i]
		h := open[e.connection]
		if e.kind != ended || h == nil {
			h = begin(e)
			found = append(found, h)
		}
		switch e.kind {
		case begun, further:
			open[e.connection] = h
		case ended:
			h.end(e, e.sent)
			delete(open, e.connection)
		}
	}
	return found
}

// begin starts a record with the entry e. If e is of kind ended, the entry for the start of the
// subscription no longer exists.
func begin(e *entry) *history {
	h := &history{at: e.at, isShared: e.kind == further}
	h.Connection, h.From = e.connection, e.from
	h.Began = time.UnixMilli(e.at).UTC()
	h.Unacknowledged = -1
	switch {
	case e.kind == ended:
		h.After = AfterUnknown
		h.Began = h.Began.Add(-time.Duration(e.lasted) * time.Second)
	case e.marks&resumed != 0:
		h.After = e.from
	default:
		h.After = AfterNothing
	}
	if e.kind == refused {
		h.Refused = int(e.count)
		h.Ended = h.Began.Add(time.Duration(e.spread) * time.Millisecond)
		h.Reason = wordAt(reasons, e.reason)
	}
	h.describe(e)
	return h
}

// describe copies the details of the connection from e.
func (h *history) describe(e *entry) {
	h.Address, h.Proxied, h.Speaks, h.Token = e.address, e.marks&proxied != 0, wordAt(speeches, e.speaks), e.token
}

func (h *history) end(e *entry, sent int64) {
	h.Ended = time.UnixMilli(e.at).UTC()
	h.Reason, h.Silent = wordAt(reasons, e.reason), time.Duration(e.silence)*time.Second
	h.Unsent, h.Unacknowledged = int(e.unsent), int(e.unacknowledged)
	h.Skipped = e.marks&skipped != 0
	if sent != h.From {
		h.Sent, h.Confirmed = sent, e.confirmed
	}
	if h.Confirmed == h.From {
		h.Confirmed = 0
	}
}

// newest returns the newest limit records of all, newest first.
func newest(all []*history, limit int) []*history {
	slices.SortStableFunc(all, func(a, b *history) int { return b.Began.Compare(a.Began) })
	return all[:min(len(all), limit)]
}

// without removes from others the connections that, according to known, subscribed to the key and
// never unsubscribed.
func without(others, known []*history) []*history {
	subscribes := make(map[uint64]bool)
	for _, h := range known {
		subscribes[h.Connection] = h.Refused == 0 && h.Reason != Unsubscribed
	}
	return slices.DeleteFunc(others, func(h *history) bool { return subscribes[h.Connection] })
}

// complete fills in the records of connections with several keys from the connections' own entries.
// The name identifies the key.
func (s *Store) complete(ctx context.Context, all []*history, name uint64, isOpen func(uint64) bool) error {
	var names []uint64
	for _, h := range all {
		if h.Ended.IsZero() && h.Refused == 0 && (!h.GoneBy.IsZero() || !isOpen(h.Connection)) || h.isShared && !h.Ended.IsZero() {
			names = append(names, nameOfConnection(h.Connection))
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	found, _, err := s.read(ctx, slices.Compact(names))
	if err != nil {
		return err
	}
	for _, h := range all {
		h.complete(found.of[nameOfConnection(h.Connection)], name)
	}
	return nil
}

// complete fills in h from the entries of its connection. It ignores entries after a restart of the
// node, because the connection number may have been reused.
func (h *history) complete(all []entry, name uint64) {
	if h.Perhaps {
		name = ofOthers
	}
	for i := range all {
		switch e := &all[i]; {
		case !h.restarted.IsZero() && e.at >= h.restarted.UnixMilli():
			return
		case e.kind == begun && h.isShared && e.at <= h.at:
			h.describe(e)
		case e.kind == ended && h.Ended.IsZero() && h.Refused == 0 && e.at >= h.at:
			sent, _ := e.positionOf(name)
			h.end(e, cmp.Or(sent, h.From))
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
