package link

import (
	"slices"
	"time"

	"gopush/internal/message"
)

// call is one call of Publish that waits for its results.
type call struct {
	done     func([]message.Result) // receives the results; nil once the call has ended
	results  []message.Result       // allocated when the first result arrives
	pushes   int
	received int // number of results received
	bytes    int
	started  time.Time
}

// hasEnded reports whether the call has been removed from its callQueue.
func (c *call) hasEnded() bool { return c.done == nil }

// callQueue holds the Publish calls that are queued or wait for results. A push does not carry the
// number of its call: both ends derive that number by counting calls. Calls end in any order, so
// one that has ended keeps its entry until all earlier ones have ended too:
//
//	list:    unused  unused  waiting  ended  waiting  queued
//	                         ^ head
//	number:                  first                    written  next
type callQueue struct {
	list  []call
	head  int    // index of the oldest call that has not ended
	first uint64 // number of list[head]
	// written is the number of the first call that the writing goroutine has not taken. Earlier
	// calls may have reached the peer.
	written uint64
	next    uint64 // number of the next call
	bytes   int    // total size of the calls that have not ended, as pushBytes computes it
}

// isEmpty reports whether no call is queued or waits for results.
func (c *callQueue) isEmpty() bool { return c.head == len(c.list) }

func (c *callQueue) add(one call) {
	c.list = append(c.list, one)
	c.bytes += one.bytes
	c.next++
}

// at returns the call with the given number, or nil if the queue has no entry for it.
func (c *callQueue) at(number uint64) *call {
	if number < c.first || number >= c.next {
		return nil
	}
	return &c.list[c.head+int(number-c.first)]
}

// maxUnusedCalls is how many unused entries a callQueue keeps before it may move its calls.
const maxUnusedCalls = 1024

// remove ends a call, and returns its last state.
func (c *callQueue) remove(one *call) call {
	ended := *one
	*one = call{}
	c.bytes -= ended.bytes

	for !c.isEmpty() && c.list[c.head].hasEnded() {
		c.head++
		c.first++
	}
	isMostlyUnused := c.head > maxUnusedCalls && c.head > len(c.list)/2
	switch {
	case c.isEmpty():
		c.list, c.head = c.list[:0], 0
	case isMostlyUnused:
		c.list, c.head = slices.Delete(c.list, 0, c.head), 0
	}
	return ended
}

// takeStartedBy removes and returns the oldest call, unless it has started after t.
func (c *callQueue) takeStartedBy(t time.Time) (oldest call, found bool) {
	if c.isEmpty() || c.list[c.head].started.After(t) {
		return call{}, false
	}
	return c.remove(&c.list[c.head]), true
}

// addResults records results of the call with the given number, beginning with the push at the
// index "from". If that completes the call, addResults removes it, and returns its callback and
// results.
func (c *callQueue) addResults(number uint64, from int, words [][]byte) (done func([]message.Result), results []message.Result, err error) {
	if number >= c.next {
		return nil, nil, malformedError("results of no call")
	}
	one := c.at(number)
	// The peer answers each push once, so a call that has already ended must have timed out.
	hasTimedOut := one == nil || one.hasEnded()
	if hasTimedOut {
		return nil, nil, nil
	}
	isNext := from == one.received
	areTooMany := one.received+len(words)/wordsPerResult > one.pushes
	if !isNext || areTooMany {
		return nil, nil, malformedError("results of no call")
	}

	if one.results == nil {
		one.results = make([]message.Result, one.pushes)
	}
	for ; len(words) > 0; words = words[wordsPerResult:] {
		if !parseResult(&one.results[one.received], words) {
			return nil, nil, malformedError("a result")
		}
		one.received++
	}

	if one.received < one.pushes {
		return nil, nil, nil
	}
	ended := c.remove(one)
	return ended.done, ended.results, nil
}
