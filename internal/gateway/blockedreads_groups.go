package gateway

import "slices"

// The blocking reads of one loop that wait on the same consumer group of a key form a queue. When a
// message is stored, only the first read queries the store. If it finds something, the next read
// queries too, since there may be more.

// groupQueue is the queue of blocking reads for one consumer group of a key.
type groupQueue struct {
	reads    []*blockedRead // in order of arrival; each is blocked or querying the store
	querying *blockedRead   // the read that is querying the store; may be nil
	newestID int64          // ID of the newest message that the queue was notified of
	more     bool           // the store may have more messages, so the next read must query it
}

// groupQueueKey identifies a groupQueue by the subscriber set of the key and the name of the
// consumer group.
type groupQueueKey struct {
	ref   uint32
	group string
}

// enterGroupQueues adds the read to one queue for each of its keys: the queue of the read's
// consumer group on that key. It skips queues that already contain the read.
func (br *blockedReads) enterGroupQueues(c *conn, read *blockedRead) {
	for s := range c.subscriptions() {
		if s.kinds&follows == 0 {
			continue
		}
		name := groupQueueKey{s.ref, read.Group}
		queue := br.groups[name]
		if queue == nil {
			queue = new(groupQueue)
			br.groups = with(br.groups, name, queue)
		}
		if !slices.Contains(queue.reads, read) {
			queue.reads = append(queue.reads, read)
		}
	}
}

// leaveGroupQueues removes the blocking read from its queues. The argument "more" says that the
// store may have further messages. If it is true and the read was querying the store, the next read
// in the queue queries the store.
func (br *blockedReads) leaveGroupQueues(l *loop, c *conn, read *blockedRead, more bool) {
	for s := range c.subscriptions() {
		name := groupQueueKey{s.ref, read.Group}
		queue := br.groups[name]
		if s.kinds&follows == 0 || queue == nil {
			continue
		}
		if at := slices.Index(queue.reads, read); at >= 0 {
			queue.reads = slices.Delete(queue.reads, at, at+1)
		}
		if queue.querying == read {
			queue.querying = nil
			queue.more = queue.more || more
		}
		if len(queue.reads) == 0 {
			delete(br.groups, name)
		} else if queue.querying == nil && queue.more {
			br.queryFirst(l, queue)
		}
	}
}

// queryFirst makes the first read of the queue query the store.
func (br *blockedReads) queryFirst(l *loop, queue *groupQueue) {
	read := queue.reads[0]
	queue.querying, queue.more = read, false
	if read.state == blocked {
		br.query(l, l.findOrEnded(read.conn), read)
	} else {
		// The read is already querying the store for another of its keys. Make it query again
		// afterwards.
		read.hasNewMessages = true
	}
}

// notifyGroup reports a newly stored message, with the ID messageID, to a queue of blocking reads.
// The queue is the one for the read's consumer group and the subscriber set with index ref.
func (br *blockedReads) notifyGroup(l *loop, ref uint32, read *blockedRead, messageID int64) {
	queue := br.groups[groupQueueKey{ref, read.Group}]
	if queue == nil || messageID <= queue.newestID {
		return
	}
	queue.newestID = messageID
	br.wakeGroup(l, queue)
}

// wakeGroup makes the first read of the queue query the store, now or after the query in progress.
func (br *blockedReads) wakeGroup(l *loop, queue *groupQueue) {
	if queue.querying != nil {
		queue.more = true
		return
	}
	br.queryFirst(l, queue)
}

// handleEmptyResult records that the read's query of the store found nothing. The first read of a
// queue queries again only if a message was stored meanwhile.
func (br *blockedReads) handleEmptyResult(l *loop, c *conn, read *blockedRead) {
	for s := range c.subscriptions() {
		queue := br.groups[groupQueueKey{s.ref, read.Group}]
		if s.kinds&follows == 0 || queue == nil || queue.querying != read {
			continue
		}
		queue.querying = nil
		if queue.more {
			br.queryFirst(l, queue)
		}
	}
}
