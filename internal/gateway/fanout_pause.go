package gateway

import "time"

// After a long fan-out pass, the subscriber set pauses for a fraction of the time that the pass
// took. Clients often push in response to a message. The pause lets these responses go out in one
// write with the messages that arrived during the pass. Under load, that halves the number of
// writes per message. A message that arrives after an idle period never waits.

const (
	restShare = 8                    // the pause is 1/restShare of the duration of the pass
	restFrom  = time.Millisecond     // shortest pass that is followed by a pause
	restMost  = 5 * time.Millisecond // longest pause
)

// restAfter returns how long to pause after a fan-out pass of the given duration.
func restAfter(took time.Duration) time.Duration {
	if took < restFrom {
		return 0
	}
	return min(took/restShare, restMost)
}

// setOut schedules the fan-out pass of g to start now, or when g's pause is over.
func (l *loop) setOut(ref uint32, g *group) {
	if g.many == nil || l.draining || !time.Now().Before(g.many.rested) {
		l.walks = append(l.walks, ref)
		return
	}
	l.wakeAt(g.many.rested)
	l.resting = append(l.resting, ref)
}

// passed starts the pause of g after a fan-out pass, if g has several subscribers.
func (l *loop) passed(g *group) {
	if g.many != nil {
		now := time.Now()
		g.many.rested = now.Add(restAfter(now.Sub(g.walk.began)))
	}
}

// rise starts the fan-out passes of the subscriber sets whose pause is over.
func (l *loop) rise() {
	resting := l.resting
	l.resting = l.resting[:0]
	for _, ref := range resting {
		l.setOut(ref, l.groups.At(ref))
	}
}

// delivering reports whether any fan-out pass is running or waiting to start.
func (l *loop) delivering() bool { return len(l.walks) > 0 || len(l.resting) > 0 }
