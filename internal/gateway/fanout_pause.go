package gateway

import "time"

// After a long fan-out pass, the subscriber set pauses for a fraction of the time that the pass
// took. Clients often push in response to a message. The pause lets these responses go out in one
// write with the messages that arrived during the pass. Under load, that halves the number of
// writes per message. A message that arrives after an idle period never waits.

const (
	pauseDivisor    = 8                    // the pause is 1/pauseDivisor of the duration of the pass
	minPassForPause = time.Millisecond     // shortest pass that is followed by a pause
	maxPause        = 5 * time.Millisecond // longest pause
)

// pauseAfter returns how long to pause after a fan-out pass of the given duration.
func pauseAfter(elapsed time.Duration) time.Duration {
	if elapsed < minPassForPause {
		return 0
	}
	return min(elapsed/pauseDivisor, maxPause)
}

// schedule lets the fan-out pass of the set start now, or when the set's pause is over.
func (fo *fanout) schedule(l *loop, ref uint32, set *subscriberSet) {
	if set.many == nil || l.drain.IsShuttingDown() || !time.Now().Before(set.many.pausedUntil) {
		fo.active = append(fo.active, ref)
		return
	}
	l.wakeAt(set.many.pausedUntil)
	fo.paused = append(fo.paused, ref)
}

// startPause starts the pause of the set after a fan-out pass, if the set has several subscribers.
func (fo *fanout) startPause(set *subscriberSet) {
	if set.many != nil {
		now := time.Now()
		set.many.pausedUntil = now.Add(pauseAfter(now.Sub(set.pass.started)))
	}
}

// endPauses starts the fan-out passes of the subscriber sets whose pause is over.
func (fo *fanout) endPauses(l *loop) {
	paused := fo.paused
	fo.paused = fo.paused[:0]
	for _, ref := range paused {
		fo.schedule(l, ref, l.subs.Set(ref))
	}
}

// IsDelivering reports whether any fan-out pass is running or waiting to start.
func (fo *fanout) IsDelivering() bool { return len(fo.active) > 0 || len(fo.paused) > 0 }
