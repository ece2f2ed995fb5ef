package serving

import (
	"context"
	"sync"
	"syscall"
	"time"

	"gopush/internal/base/sockerr"
	"gopush/internal/cluster"
)

// Processes vote on the record of a lease in two situations. A process that has lost the store asks
// about its own record, to extend its lease (outage.go). And a process that wants to drop the
// record of a silent process asks about that record first (drop.go).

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

// Topic is the topic of the inquiries that Lease.Answer answers.
const Topic = "serving-lease"

// Answer tells another process for how long this one will keep the record whose ID is the query.
// The answer is empty if this process does not know the record, although it can reach the store. If
// the record is this process's own, the question ends its lease. Answer is a peers.Handler.
func (l *Lease) Answer(_ context.Context, id string) ([]string, error) {
	if id == l.own.currentID() {
		l.term.endNow() // The asking process has the store, and wants to drop this one's record.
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
