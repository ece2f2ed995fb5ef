package gateway

import "slices"

// The blocking reads of one loop that wait on the same consumer group of a key form a queue. When a
// message is stored, only the first read queries the store. If it finds something, the next read
// queries too, since there may be more.

// line is the queue of blocking reads for one consumer group of a key.
type line struct {
	waits   []*waiting // in order of arrival; each is blocked or querying the store
	looking *waiting   // the read that is querying the store; may be nil
	upto    int64      // ID of the newest message that the queue was notified of
	more    bool       // the store may have more messages, so the next read must query it
}

// lineName identifies a line by the subscriber set of the key and the name of the consumer group.
type lineName struct {
	ref   uint32
	group string
}

// enterGroupQueues appends wt to the queue of its consumer group for each of its keys, unless it is
// already there.
func (br *blockedReads) enterGroupQueues(c *conn, wt *waiting) {
	for s := range c.subscriptions() {
		if s.how&follows == 0 {
			continue
		}
		name := lineName{s.ref, wt.Group}
		ln := br.groups[name]
		if ln == nil {
			ln = new(line)
			br.groups[name] = ln
		}
		if !slices.Contains(ln.waits, wt) {
			ln.waits = append(ln.waits, wt)
		}
	}
}

// leaveGroupQueues removes the blocking read wt from its queues. The argument "more" says that the store
// may have further messages. If it is true and wt was querying the store, the next read in the
// queue queries the store.
func (br *blockedReads) leaveGroupQueues(l *loop, c *conn, wt *waiting, more bool) {
	for s := range c.subscriptions() {
		if s.how&follows == 0 {
			continue
		}
		name := lineName{s.ref, wt.Group}
		ln := br.groups[name]
		if ln == nil {
			continue
		}
		if at := slices.Index(ln.waits, wt); at >= 0 {
			ln.waits = slices.Delete(ln.waits, at, at+1)
		}
		if ln.looking == wt {
			ln.looking = nil
			ln.more = ln.more || more
		}
		if len(ln.waits) == 0 {
			delete(br.groups, name)
		} else if ln.looking == nil && ln.more {
			br.queryFirst(l, ln)
		}
	}
}

// queryFirst makes the first read in ln query the store.
func (br *blockedReads) queryFirst(l *loop, ln *line) {
	wt := ln.waits[0]
	ln.looking, ln.more = wt, false
	if wt.state == blocked {
		br.query(l, l.findOrEnded(wt.conn), wt)
	} else {
		// The read is already querying for another of its keys, and will query again.
		wt.news = true
	}
}

// notifyGroup reports a newly stored message, with the ID mid, to a queue of blocking reads. The
// queue is the one for wt's consumer group and the subscriber set with index ref.
func (br *blockedReads) notifyGroup(l *loop, ref uint32, wt *waiting, mid int64) {
	ln := br.groups[lineName{ref, wt.Group}]
	if ln == nil || mid <= ln.upto {
		return
	}
	ln.upto = mid
	if ln.looking != nil {
		ln.more = true
		return
	}
	br.queryFirst(l, ln)
}

// handleEmptyResult records that wt's query of the store found nothing. The first read of a queue
// queries again only if a message was stored meanwhile.
func (br *blockedReads) handleEmptyResult(l *loop, c *conn, wt *waiting) {
	for s := range c.subscriptions() {
		ln := br.groups[lineName{s.ref, wt.Group}]
		if s.how&follows == 0 || ln == nil || ln.looking != wt {
			continue
		}
		if ln.looking = nil; ln.more {
			br.queryFirst(l, ln)
		}
	}
}
