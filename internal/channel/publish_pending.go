package channel

import (
	"time"

	"gopush/internal/message"
)

// pendingPush is a push in progress.
type pendingPush struct {
	call      *call
	push      *message.Push   // belongs to the caller of Start or Publish, which must not modify it
	result    *message.Result // points into call.results
	previous  *pendingPush    // previous push to this key in the same Start or Publish call, or nil
	arrived   time.Time       // when the push was added to the channel's queue
	id        int64           // message ID; 0 until it is assigned
	wakeAfter time.Duration   // the time until the message's deadline, or 0 if it has none
	stream    *streamRequest  // nil unless Streams.Prepare has made the push
	counter   Counter         // from Config.CheckKey; may be nil
	// queueArray is the backing array of the channel's queue while that holds only this push.
	queueArray [1]*pendingPush
	// isForPatternsOnly marks an unstored message whose ID may be out of order, because the key had
	// no subscribers when it was assigned. Only pattern subscribers get it, because they never
	// resume.
	isForPatternsOnly bool
	// isDuplicate means that a message with the same idempotency key is already stored. The field
	// id then holds that message's ID. The push stays in the channel's queue only so that it is
	// acknowledged in order.
	isDuplicate bool
	replaces    bool             // see store.Entry.Replaces
	marksWake   bool             // the stored message gets a message.WakeMark
	requeues    int16            // how often the push went back into the channel's queue to be tried again
	priority    message.Priority // that of the push, or the default for its call
}

// isStored reports whether p asks for its message to be stored.
func (p *pendingPush) isStored() bool { return p.push.Expire > 0 }

// choosesID reports whether p asks for an explicit message ID, as XADD can.
func (p *pendingPush) choosesID() bool { return p.push.IDs != (message.IDRange{}) }

// mayRequeue reports whether p may go back into its channel's queue for another attempt.
func (p *pendingPush) mayRequeue() bool { return p.requeues < maxRequeues }

// followsFailure reports whether the previous push to the same key, in the same call of Start or
// Publish, has failed. p must then fail with message.ErrSkipped.
func (p *pendingPush) followsFailure() bool {
	return p.previous != nil && p.previous.result.Err != nil
}

func (p *pendingPush) fail(err error) {
	p.result.Err = err
	p.complete()
}

func (p *pendingPush) acknowledge(id int64, stored bool, subscribers int) {
	*p.result = message.Result{ID: id, Stored: stored, Subscribers: subscribers}
	p.complete()
}

// complete is called when the result of p has been written.
func (p *pendingPush) complete() {
	if p.stream != nil {
		p.stream.finish(p)
		return
	}
	p.call.completeOne()
}
