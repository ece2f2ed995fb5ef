package serving

import (
	"context"
	"sync"
	"syscall"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/base/sockerr"
	"gopush/internal/cluster"
)

// Topic is the topic of the inquiries that Lease.Answer answers.
const Topic = "serving-lease"

// Answer tells another process for how long this one will keep the record whose ID is the query.
// The answer is empty if this process does not know the record, although it can reach the store. If
// the record is this process's own, the question ends its lease. Answer is a peers.Handler.
func (l *Lease) Answer(_ context.Context, id string) ([]string, error) {
	if id == *l.id.Load() {
		l.endNow() // The asking process has the store, and wants to drop this one's record.
		return nil, nil
	}
	if remaining, ok := l.others.remaining(id); ok {
		return []string{remaining.String()}, nil
	}
	if l.storeErr.Load() != nil {
		return []string{l.cfg.Timeout.String()}, nil // This process may never have read the record.
	}
	return nil, nil
}

// extendDuringOutages asks the other processes for more time whenever the renewals in the store are
// overdue, until ctx ends. It has its own goroutine, because a renewal may hang.
func (l *Lease) extendDuringOutages(ctx context.Context) {
	for sleep.For(ctx, l.interval/2) == nil {
		asked := l.now()
		left := time.Duration(l.ends.Load() - asked)
		isOverdue := left < l.cfg.Timeout-2*l.interval // Two renewals are missing.
		if left > 0 && isOverdue {
			// The time counts from the question, because the answers may be delayed.
			l.extend(asked + int64(l.askForTime(ctx)))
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

// A vote is what another process says about the record of a lease.
type vote struct {
	process cluster.Process
	verdict verdict
	keepFor time.Duration // how long the process will keep the record; 0 unless the verdict is keeps
}

type verdict uint8

const (
	keeps             verdict = iota // the process keeps the record, and so extends the lease
	drops                            // it does not know the record, or its time is up
	noAnswer                         // it may be frozen, cut off or dead
	refusesConnection                // it has ended, or a firewall is in the way
)

// askForTime returns the shortest time for which the other processes will keep this one's record.
// It returns 0 unless the processes that answer, together with this one, are a majority. It also
// returns 0 if any of them will not keep the record, or if this process has promised to yield.
func (l *Lease) askForTime(ctx context.Context) time.Duration {
	if l.yields.Load() {
		return 0
	}

	shortest := l.cfg.Timeout
	answered, unreachable := 1, 0 // This process counts, too.
	for _, v := range l.collectVotes(ctx, l.peers(), *l.id.Load()) {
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

// maxMinorityWait is how long a record is kept because its lease may still be extended. It is
// limited, because the machines that could extend it may never answer again.
const maxMinorityWait = 10 * time.Minute

// mayBeExtended reports whether a silent process may still have the majority that extends its lease.
// It asks that process, too, which ends the lease if the question arrives.
func (l *Lease) mayBeExtended(ctx context.Context, id string, silent entry) bool {
	// It has promised not to extend its lease.
	if silent.Yields {
		return false
	}
	// It has ended, because this process holds its sockets.
	if silent.Place == l.cfg.Place {
		return false
	}
	// It has had all the time that it gets.
	if silent.silence > silent.Timeout+maxMinorityWait {
		return false
	}
	// It was already silent when this process started, and nobody can say that it has not crashed.
	if silent.isInherited && l.cfg.Ask == nil {
		return false
	}

	return mayHaveMajority(silent, l.collectVotes(ctx, l.others.all(), id))
}

// mayHaveMajority reports whether the votes leave room for a majority that extends the lease of a
// silent process. In doubt, a process counts as a supporter.
//
//	Verdict                             | Of the silent process | Of another process
//	keeps, noAnswer                     | a supporter           | a supporter
//	drops                               | the lease has ended   | an opponent
//	refusesConnection                   | a supporter           | a supporter
//	refusesConnection, record inherited | the lease has ended   | not counted
//
// The process of an inherited record has never been seen running, and has most likely crashed. Only
// then does a refused connection count as the end of a process, and not as a firewall.
func mayHaveMajority(silent entry, votes []vote) bool {
	supporters, opponents := 0, 1 // This process wants to drop the record.
	for _, v := range votes {
		isFromSilent := v.process.Instance == silent.Process.Instance
		hasEnded := v.verdict == refusesConnection && silent.isInherited
		switch {
		case v.verdict == drops:
			if isFromSilent {
				return false
			}
			opponents++
		case hasEnded:
			if isFromSilent {
				return false
			}
		default:
			supporters++
		}
	}

	// The silent process may ask processes that this one does not know, or the other way round. The
	// two numbers of processes then differ, and each process of the difference is a case of doubt.
	if !silent.isInherited {
		knownToOnlyOne := max(silent.Peers, len(votes)) - min(silent.Peers, len(votes))
		supporters += knownToOnlyOne
	}
	return supporters > opponents
}

// collectVotes asks the given processes concurrently about the record with the given ID.
func (l *Lease) collectVotes(ctx context.Context, others []cluster.Process, id string) []vote {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	votes := make([]vote, len(others))
	var wg sync.WaitGroup
	for i, p := range others {
		wg.Go(func() { votes[i] = l.requestVote(ctx, p, id) })
	}
	wg.Wait()
	return votes
}

// requestVote asks p about the record with the given ID. See Lease.Answer for the other side.
func (l *Lease) requestVote(ctx context.Context, p cluster.Process, id string) vote {
	if l.cfg.Ask == nil {
		return vote{process: p, verdict: noAnswer}
	}

	answer, err := l.cfg.Ask(ctx, p, id)
	switch {
	case sockerr.Is(err, syscall.ECONNREFUSED):
		return vote{process: p, verdict: refusesConnection}
	case err != nil:
		return vote{process: p, verdict: noAnswer}
	case len(answer) == 0:
		return vote{process: p, verdict: drops}
	}

	remaining, err := time.ParseDuration(answer[0])
	switch {
	case err != nil:
		return vote{process: p, verdict: noAnswer}
	case remaining < 0:
		return vote{process: p, verdict: drops}
	}
	return vote{process: p, verdict: keeps, keepFor: remaining}
}
