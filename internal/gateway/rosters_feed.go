package gateway

import (
	"maps"
	"slices"
	"time"
)

const (
	// A count above maxPromptCount is sent only once in each countInterval. Otherwise the number of
	// writes would grow with the square of the subscribers.
	maxPromptCount = 100
	countInterval  = 5 * time.Second

	// maxPendingChanges is how many changes may wait in a feed before it keeps only the last change
	// of each user. A listener may then be told of a state that it already knows.
	maxPendingChanges = 1024
)

// numberedChange is a change with its place in the order of all changes of the node.
type numberedChange struct {
	RosterChange
	number uint64
}

// rosterFeed sends the changes of one roster to the listeners in one loop. Changes that arrive
// during a pass over the listeners are sent together in the next pass.
type rosterFeed struct {
	// listeners holds, by connection index, the number of the last change that each listener
	// already knew when it started to listen.
	listeners map[uint32]uint64
	pending   []numberedChange
	kept      int  // the length of the field "pending" after its last compaction
	isRunning bool // a pass is in progress, or the pause after it
}

// listen makes c a listener of the named roster, and returns the state from which its changes
// start.
func (rs *rosters) listen(l *loop, c *conn, name RosterName) rosterState {
	feed := rs.feeds[name]
	state := l.g.rosters.listen(name, l, feed == nil)
	if feed == nil {
		feed = &rosterFeed{listeners: map[uint32]uint64{}}
		rs.feeds = with(rs.feeds, name, feed)
	}
	feed.listeners[c.index] = state.number
	return state
}

// stopListening undoes listen. It does nothing if c is not a listener.
func (rs *rosters) stopListening(l *loop, c *conn, name RosterName) {
	feed := rs.feeds[name]
	if feed == nil {
		return
	}
	delete(feed.listeners, c.index)
	if len(feed.listeners) == 0 {
		rs.feeds = without(rs.feeds, name)
		l.g.rosters.stopListening(name, l)
	}
}

// enqueue queues a change for the loop's listeners.
func (rs *rosters) enqueue(l *loop, change numberedChange) {
	feed := rs.feeds[change.RosterName]
	if feed == nil || l.drain.IsShuttingDown() {
		return
	}
	if change.Kind == CountRoster {
		feed.pending = feed.pending[:0]
	}
	feed.pending = append(feed.pending, change)
	if len(feed.pending) > maxPendingChanges+2*feed.kept {
		feed.compact()
	}
	if !feed.isRunning {
		feed.isRunning = true
		feed.schedule(l)
	}
}

// compact removes all pending changes but the last of each user.
func (feed *rosterFeed) compact() {
	last := map[string]uint64{}
	for _, change := range feed.pending {
		last[change.Member.User] = change.number
	}
	feed.pending = slices.DeleteFunc(feed.pending, func(c numberedChange) bool { return c.number != last[c.Member.User] })
	feed.kept = len(feed.pending)
}

// schedule starts the next pass when the loop runs its tasks, after it has emptied its input queue.
func (feed *rosterFeed) schedule(l *loop) {
	var pass *rosterPass
	l.tasks = append(l.tasks, func(budget int) (more bool) {
		if pass == nil {
			pass = feed.startPass()
			if pass == nil {
				return false
			}
		}
		if pass.advance(l, feed, budget) {
			return true
		}
		if last := pass.changes[len(pass.changes)-1]; last.Kind == CountRoster && last.Count > maxPromptCount {
			l.after(countInterval, feed.schedule)
			return false
		}
		pass = nil
		return true
	})
	l.poll.wake() // The caller may be a publisher, and not the loop's own goroutine.
}

// startPass takes the next changes from the feed. If there is nothing to send, it stops the feed
// and returns nil.
func (feed *rosterFeed) startPass() *rosterPass {
	if len(feed.pending) == 0 || len(feed.listeners) == 0 {
		feed.pending, feed.kept, feed.isRunning = nil, 0, false
		return nil
	}
	n := 0
	for bytes := 0; n < len(feed.pending) && bytes < maxNoticePassBytes; n++ {
		c := &feed.pending[n]
		bytes += noticeOverhead + len(c.Name) + len(c.Member.User) + len(c.Member.Info)
	}
	pass := &rosterPass{changes: feed.pending[:n:n], conns: slices.Collect(maps.Keys(feed.listeners))}
	feed.pending = feed.pending[n:]
	return pass
}

// rosterPass sends some changes to the listeners of a feed, with one write for each.
type rosterPass struct {
	changes []numberedChange
	conns   []uint32            // the indexes of the connections that are left
	frames  map[variant]*frames // the encoded changes, by protocol number and framing
}

// advance sends the changes to the next listeners, and reports whether any listeners are left.
func (pass *rosterPass) advance(l *loop, feed *rosterFeed, budget int) (more bool) {
	for ; budget > 0 && len(pass.conns) > 0; budget-- {
		if known, isListener := feed.listeners[pass.conns[0]]; isListener {
			budget -= pass.send(l, l.conns.At(pass.conns[0]), known) / noticeBytesPerStep
		}
		pass.conns = pass.conns[1:]
	}
	return len(pass.conns) > 0
}

// send sends c the changes whose numbers are above "known", and returns their size in bytes. They
// count as a message, so a client that does not read them is closed as slow.
func (pass *rosterPass) send(l *loop, c *conn, known uint64) (bytes int) {
	first := slices.IndexFunc(pass.changes, func(change numberedChange) bool { return change.number > known })
	if first < 0 || c.isClosing() {
		return 0
	}
	v := variant(c.protocol) | variant(c.flags&framing)
	f := pass.frames[v]
	if f == nil {
		f = encodeChanges(l, c, pass.changes)
		pass.frames = with(pass.frames, v, f)
	}
	b := f.bytes[f.starts[first]:]
	if len(b) > 0 {
		l.sender.SendFrames(l, c, b, 1, f)
	}
	return len(b)
}

// encodeChanges returns the changes in the protocol and framing of c.
func encodeChanges(l *loop, c *conn, changes []numberedChange) *frames {
	f, p := new(frames), l.protocolOf(c).(RosterProtocol)
	for i := range changes {
		from := len(f.bytes)
		f.starts = append(f.starts, from)
		f.bytes = l.encoder.Frame(c, p.AppendChange(f.bytes, &changes[i].RosterChange), from)
	}
	return f
}
