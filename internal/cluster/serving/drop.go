package serving

import (
	"context"
	"sync"
	"time"
)

// watch reads the records, and drops those whose leases must have ended.
func (l *Lease) watch(ctx context.Context) error {
	if err := l.read(ctx); err != nil {
		return err
	}
	var wg sync.WaitGroup
	for id, e := range l.others.age(l.interval) {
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
func mayHaveMajority(silent entry, votes []vote) bool {
	supporters, opponents := 0, 1 // This process wants to drop the record.
	for _, v := range votes {
		// A refused connection may be the work of a firewall. It counts as the end of a process only if
		// the silent one has never been seen running, and so has most likely crashed.
		isDead := v.verdict == refusesConnection && silent.isInherited

		isFromSilent := v.process.Instance == silent.Process.Instance
		hasEndedItsLease := v.verdict == drops || isDead
		if isFromSilent && hasEndedItsLease {
			return false
		}

		if v.verdict == drops {
			opponents++
		} else if !isDead {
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
