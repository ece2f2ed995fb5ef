package link

import (
	"math"
	"time"

	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

// handlePush handles a PUSH command, with which the peer forwards a push. See parsePush for the
// arguments.
func (a *acceptedConn) handlePush(args [][]byte) error {
	p, more, ok := parsePush(args)
	if !ok {
		return malformedError("PUSH")
	}
	p.Meta = a.nextMeta.take()
	p.WakeAfter, a.nextWake = a.nextWake, 0
	p.Priority, a.nextPriority = a.nextPriority, message.Normal

	// The pushes of a call are collected in a.call until the last one has arrived.
	isOneOfSeveral := more || a.call != nil
	if isOneOfSeveral {
		a.call = append(a.call, p)
		a.callBytes += p.Size() + pushOverheadBytes
		if a.callBytes > 2*a.links.cfg.MaxQueueBytes { // An endless call would exhaust the memory.
			return malformedError("a call of %d bytes", a.callBytes)
		}
		if more {
			return nil
		}
	}

	c := &forwardedCall{link: a, number: a.calls, pushes: a.call}
	if !isOneOfSeveral {
		c.single[0] = p
		c.pushes = c.single[:]
	}
	a.call, a.callBytes = nil, 0
	a.calls++
	a.startCall(c)
	return nil
}

// forwardedCall is a Publish call that the peer has forwarded to this node, and whose pushes are
// being applied.
type forwardedCall struct {
	link   *acceptedConn
	number uint64
	pushes []message.Push
	single [1]message.Push // avoids an allocation for the usual call with one push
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
	c.link.sink.markDirty(q)
}

// Values of the STORED field of a result.
const (
	notStored    = 0
	storedNow    = 1
	storedBefore = 2 // a message with the same idempotency key was stored before
)

// appendResult appends the words MID STORED SUBSCRIBERS. An error or an answer replaces MID.
func appendResult(b []byte, r *message.Result) []byte {
	if r.Err != nil {
		b = resp.AppendBulk(b, encodeError(r.Err))
		return append(b, "$1\r\n0\r\n$1\r\n0\r\n"...)
	}
	if r.Answer != "" {
		b = resp.AppendBulk(b, answerPrefix+r.Answer)
	} else {
		b = appendInt(b, r.ID)
	}
	stored := int64(notStored)
	switch {
	case r.Duplicate:
		stored = storedBefore
	case r.Stored:
		stored = storedNow
	}
	return appendInt(appendInt(b, stored), int64(r.Subscribers))
}

// parsePush parses the arguments of PUSH:
//
//	KEY PAYLOAD [EXPIRE [FORM [GID [MORE [IDEM [FIRST [LAST [KEEP [MINMID]]]]]]]]]
func parsePush(args [][]byte) (p message.Push, more, ok bool) {
	if len(args) < 2 || len(args) > 2+numOptions {
		return p, false, false
	}
	p.Key = string(args[0])
	p.Payload = append([]byte(nil), args[1]...)

	var numbers [numOptions]int64
	for i, word := range args[2:] {
		if i == optionIdemKey {
			// the copy is nil if the idempotency key is empty
			p.IdemKey = append([]byte(nil), word...)
			continue
		}
		numbers[i], ok = parseNumber(word)
		if !ok {
			return p, false, false
		}
	}

	p.Expire = time.Duration(numbers[optionExpire])
	p.Form = message.Form(numbers[optionForm])
	p.GID = int(numbers[optionGID])
	p.IDs = message.IDRange{First: numbers[optionFirstID], Last: numbers[optionLastID]}
	p.Trim = message.Trim{Keep: int(numbers[optionKeep]), MinID: numbers[optionMinID]}
	more = numbers[optionMore] != 0

	isFormOneByte := numbers[optionForm] >= 0 && numbers[optionForm] <= math.MaxUint8
	return p, more, p.Expire >= 0 && isFormOneByte
}
