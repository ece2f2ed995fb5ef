package link

import (
	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

// handlePush handles a PUSH command, with which the peer forwards a push. The pushes of one Publish
// call are started together, when the last of them has arrived.
func (a *acceptedConn) handlePush(args [][]byte) error {
	p, more, ok := parsePush(args)
	if !ok {
		return malformedError("PUSH")
	}
	a.preamble.moveTo(&p)

	isWholeCall := !more && len(a.partial.pushes) == 0
	if isWholeCall {
		c := a.newCall()
		c.single[0] = p
		c.pushes = c.single[:]
		a.startCall(c)
		return nil
	}

	a.partial.add(&p)
	if a.partial.bytes > 2*a.links.cfg.MaxQueueBytes { // An endless call would exhaust the memory.
		return malformedError("a call of %d bytes", a.partial.bytes)
	}
	if !more {
		c := a.newCall()
		c.pushes = a.partial.pushes
		a.partial = partialCall{}
		a.startCall(c)
	}
	return nil
}

// partialCall collects the pushes of a call until the last one has arrived.
type partialCall struct {
	pushes []message.Push
	bytes  int // their approximate size in memory
}

func (c *partialCall) add(p *message.Push) {
	c.pushes = append(c.pushes, *p)
	c.bytes += p.Size() + pushOverheadBytes
}

// forwardedCall is a Publish call that the peer has forwarded to this node, and whose pushes are
// being applied.
type forwardedCall struct {
	link   *acceptedConn
	number uint64
	pushes []message.Push
	single [1]message.Push // avoids an allocation for the usual call with one push
}

// newCall returns the peer's next call, still without pushes. Both ends number the calls by
// counting.
func (a *acceptedConn) newCall() *forwardedCall {
	c := &forwardedCall{link: a, number: a.calls}
	a.calls++
	return c
}

// startCall passes the pushes of a forwarded call to this node's channels. If the channels are
// overloaded, it first waits until they have capacity.
func (a *acceptedConn) startCall(c *forwardedCall) {
	keys := a.links.cfg.Keys
	if keys.IsFull() {
		a.flush() // The sinks cannot make room until they are woken.
		keys.AwaitRoom()
	}
	a.links.Stats.ForwardedIn.Add(int64(len(c.pushes)))
	results, posted := keys.Start(a.sink.id, c.pushes, c.sendResults)
	a.posted |= posted
	if results != nil { // The pushes have ended already, so Start does not call sendResults.
		c.sendResults(results)
	}
}

// sendResults queues the results of the call's pushes for the peer. They are written at the next
// call of sink.Flush. sendResults may be called with locks held.
func (c *forwardedCall) sendResults(results []message.Result) {
	q := &c.link.queue
	q.mu.Lock()
	for from := 0; from < len(results); from += maxBatch {
		batch := results[from:min(from+maxBatch, len(results))]
		const headWords = 3 // receipts CALL FROM
		b := q.reserve(frameBytes + len(batch)*(wordsPerResult*maxDigits+bulkBytes))
		b = resp.AppendPush(b, headWords+wordsPerResult*len(batch))
		b = append(b, "$8\r\nreceipts\r\n"...)
		b = appendInt(b, int64(c.number))
		b = appendInt(b, int64(from))
		for i := range batch {
			b = appendResult(b, &batch[i])
		}
		q.commit(b)
	}
	q.mu.Unlock()
	c.link.sink.dirty.add(q)
}
