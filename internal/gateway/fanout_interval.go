package gateway

import (
	"slices"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// A write costs far more CPU time than a further message in it. A busy key therefore gets cheaper
// if its fan-out passes begin at an interval, which the setting send_interval specifies. A set with
// one subscriber has no interval.
//
// An interval is much longer than a pause (see pauseAfter), and thousands of sets may be waiting
// for theirs. So each has a timer, and costs nothing in the loop's turns.

// intervalOf returns the least time from the start of the set's finished pass to the start of its
// next one. The argument "elapsed" is the duration of the finished pass.
func (fo *fanout) intervalOf(l *loop, set *subscriberSet, elapsed time.Duration) time.Duration {
	policy := l.g.limits.Load().Namespaces.For(set.channel.Key())
	interval := policy.SendInterval
	if interval == 0 {
		interval = elapsed + set.pauseAfterJoined(elapsed)
	}

	// Small passes end sooner than large ones. A price that changes often would thus take most of
	// the time of a loop that lags, although only its newest value matters.
	if policy.SlowConsumers == namespace.SlowLatest {
		lag := fo.lag.At(set.pass.started.Sub(l.start) + elapsed)
		interval = max(interval, min(lag, maxLagInterval))
	}
	return interval
}

// maxLagInterval limits the interval that a loop's lag causes.
const maxLagInterval = 500 * time.Millisecond

// sendIntervalOf returns the setting send_interval for the key or pattern of the set.
func (fo *fanout) sendIntervalOf(l *loop, set *subscriberSet) time.Duration {
	return l.g.limits.Load().Namespaces.For(set.channel.Key()).SendInterval
}

// isUrgent reports whether the pending messages must not wait for an interval. If a full pass
// waited, the interval would limit the key's throughput.
func (pass *fanoutPass) isUrgent() bool {
	return len(pass.pending) >= maxPassMessages || pass.pendingBytes >= maxPassBytes || len(pass.followers) > 0
}

// allowsIntervals reports whether any set may wait for its interval. The waiting messages must not
// fill the input queue, because that would stop the publishers of all keys.
func (fo *fanout) allowsIntervals(l *loop) bool {
	return !l.drain.IsShuttingDown() && l.queue.bytes.Load() <= maxQueuedBytes/2
}

// awaitInterval lets the fan-out pass of the set with index ref start after the given time.
func (fo *fanout) awaitInterval(l *loop, ref uint32, rest time.Duration) {
	var timer *time.Timer
	timer = time.AfterFunc(rest, func() {
		l.post(func(*loop) {
			// The wait may have ended early, and the set may already be waiting again.
			if fo.waiting[ref] == timer {
				fo.endInterval(ref)
			}
		})
	})
	fo.waiting = with(fo.waiting, ref, timer)
}

// endInterval starts the fan-out pass of the set with index ref, if it waits for its interval.
func (fo *fanout) endInterval(ref uint32) {
	if timer := fo.waiting[ref]; timer != nil {
		timer.Stop()
		fo.waiting = without(fo.waiting, ref)
		fo.active = append(fo.active, ref)
	}
}

// FlushBeforeKick sends c the messages of the subscription s that wait for the interval or for room
// on the link, if a backend or an operator ends s. The last of them often says why.
func (fo *fanout) FlushBeforeKick(l *loop, c *conn, s *subscription, why Reason) {
	isUnsubscribed := why == 0
	if !isUnsubscribed && why != Kicked && why != Disconnected {
		return
	}
	if c.deferredOf(s.ref) != nil {
		l.slow.Flush(l, c)
	}

	// Each connection gets its own copy, so a backlog of more than one pass is left out.
	set := l.subs.Set(s.ref)
	isWaiting := set.pass != nil && set.pass.pendingBytes < maxPassBytes && fo.sendIntervalOf(l, set) > 0
	if isWaiting && s.kinds&liveKinds != 0 && c.isLive(s.ref) {
		fo.sendPosted(l, c, s, set.pass)
	}
}

// follower is an action that must not overtake a message.
type follower struct {
	message *message.Message
	do      func(*loop)
}

// AfterPosted calls "do" when the messages that were posted for the channel so far have been
// delivered. The argument ref is the index of the channel's subscriber set.
func (fo *fanout) AfterPosted(l *loop, ch *channel.Channel, ref uint32, do func(*loop)) {
	set := l.subs.FindSet(ch, ref)
	if set == nil || set.pass == nil {
		do(l)
		return
	}

	pass := set.pass
	newest := pass.pending
	if len(newest) == 0 {
		newest = pass.current
	}
	pass.followers = append(pass.followers, follower{newest[len(newest)-1], do})
	fo.endInterval(ref)
}

// postFollowers posts the actions that have waited for the messages of the finished pass.
func (pass *fanoutPass) postFollowers(l *loop) {
	for len(pass.followers) > 0 && slices.Contains(pass.current, pass.followers[0].message) {
		l.post(pass.followers[0].do)
		pass.followers = slices.Delete(pass.followers, 0, 1)
	}
}
