package serving

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A process whose record stands still is silent. It has either ended, or lost the store. In the
// second case it keeps serving as long as a majority extends its lease (outage.go), and its record
// must stay until that is over. So this process first collects the same votes, and drops the record
// only if they leave no room for such a majority.
//
// For example, n1 finds n2 silent. If n3 says that it keeps the record, n2 and n3 are a majority,
// and n1 waits. If n3 would drop it too, n2 is alone, and n1 drops the record.
//
// A record is inherited if it has been silent ever since this process started. Its process has most
// likely crashed, so it gets less benefit of the doubt.

// watch reads the records, and drops those whose leases must have ended.
func (l *Lease) watch(ctx context.Context) error {
	if err := l.read(ctx); err != nil {
		return err
	}

	// Each successful read adds one interval to the silence of all records.
	timedOut := l.others.age(l.interval)
	var wg sync.WaitGroup
	for id, e := range timedOut {
		wg.Go(func() { l.dropUnlessExtended(ctx, id, e) })
	}
	wg.Wait()
	return nil
}

// dropUnlessExtended drops the record of a silent process, unless that process may still serve.
func (l *Lease) dropUnlessExtended(ctx context.Context, id string, silent entry) {
	if l.mayBeExtended(ctx, id, silent) {
		return
	}
	if err := l.drop(ctx, id, silent.record, recordLifetime); err != nil {
		return // A later renewal drops the record.
	}
	l.cfg.Log.Info("an unresponsive node is now assumed to have no clients", "node", silent.Process.Name)
}

// maxMinorityWait is how long a record is kept because its lease may still be extended. It is
// limited, because the machines that could extend it may never answer again.
const maxMinorityWait = 10 * time.Minute

// mayBeExtended reports whether a silent process may still have the majority that extends its
// lease.
func (l *Lease) mayBeExtended(ctx context.Context, id string, silent entry) bool {
	// It has promised not to extend its lease.
	if silent.Yields {
		return false
	}
	// It has ended, because this process now has the same sockets on the same machine.
	if silent.Place == l.cfg.Place {
		return false
	}
	// It has had all the time that it gets.
	if silent.silence > silent.Timeout+maxMinorityWait {
		return false
	}
	// It has most likely crashed, and without a cluster nobody can say otherwise.
	hasCluster := l.cfg.Ask != nil
	if silent.isInherited && !hasCluster {
		return false
	}

	// The silent process is asked too. If the question reaches it, it gives up its lease.
	votes := l.collectVotes(ctx, l.others.all(), id)
	return !hasGivenUp(silent, votes) && mayHaveMajority(silent, votes)
}

// hasGivenUp reports whether the silent process's own vote shows that it serves no more.
func hasGivenUp(silent entry, votes []vote) bool {
	return slices.ContainsFunc(votes, func(v vote) bool {
		isOwnVote := v.process.Instance == silent.Process.Instance
		return isOwnVote && (v.verdict == drops || countsAsDead(v, silent))
	})
}

// countsAsDead reports whether the voting process is assumed to have ended. A refused connection
// may also be the work of a firewall, so it is trusted only in a vote on an inherited record.
func countsAsDead(v vote, silent entry) bool {
	return v.verdict == refusesConnection && silent.isInherited
}

// mayHaveMajority reports whether the votes leave room for a majority that extends the lease of a
// silent process. In doubt, a process counts as a supporter. That includes the silent one itself.
func mayHaveMajority(silent entry, votes []vote) bool {
	supporters := countUnknownVoters(silent, len(votes))
	opponents := 1 // This process wants to drop the record.
	for _, v := range votes {
		switch {
		case v.verdict == drops:
			opponents++
		case countsAsDead(v, silent): // It is on neither side.
		default:
			supporters++
		}
	}
	return supporters > opponents
}

// countUnknownVoters returns a margin for the case that the two processes count different voters.
// The silent one asks silent.Peers others, and this one has asked the given number. The difference
// is in the silent process's favor either way:
//
//   - If it asks four, and this one two, it may have two more supporters.
//   - If it asks two, and this one four, two opponents may have no say in its majority.
func countUnknownVoters(silent entry, asked int) int {
	if silent.isInherited {
		return 0 // The record may be as old as recordLifetime, and its number long outdated.
	}
	return max(silent.Peers, asked) - min(silent.Peers, asked)
}
