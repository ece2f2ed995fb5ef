package serving

import (
	"context"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/cluster"
)

// extendDuringOutages asks the other processes for more time whenever the renewals in the store are
// overdue, until ctx ends. It has its own goroutine, because a renewal may hang.
func (l *Lease) extendDuringOutages(ctx context.Context) {
	for sleep.For(ctx, l.interval/2) == nil {
		asked := l.term.now()
		left := time.Duration(l.term.ends.Load() - asked)
		isOverdue := left < l.cfg.Timeout-2*l.interval // Two renewals are missing.
		if isHeld := left > 0; isHeld && isOverdue {
			// The time counts from the question, because the answers may be delayed.
			l.term.extend(asked + int64(l.askForTime(ctx)))
		}
	}
}

// peers returns the processes that this one asks during an outage. Without a cluster there are none,
// and so the lease is extended for as long as the process runs, unless it yields.
func (l *Lease) peers() []cluster.Process {
	if l.cfg.Ask == nil {
		return nil
	}
	return l.others.all()
}

// askForTime returns the shortest time for which the other processes will keep this one's record.
// It returns 0 unless the processes that answer, together with this one, are a majority. It also
// returns 0 if any of them will not keep the record, or if this process has promised to yield.
func (l *Lease) askForTime(ctx context.Context) time.Duration {
	if l.own.yields.Load() {
		return 0
	}

	shortest := l.cfg.Timeout
	answered, unreachable := 1, 0 // This process counts, too.
	for _, v := range l.collectVotes(ctx, l.peers(), l.own.currentID()) {
		switch v.verdict {
		case keeps:
			answered++
			shortest = min(shortest, v.keepFor)
		case drops:
			return 0
		case noAnswer, refusesConnection:
			unreachable++
		}
	}

	if answered <= unreachable {
		return 0
	}
	return shortest
}
