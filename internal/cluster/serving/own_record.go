package serving

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"time"
)

// ownState is the state of this process's record. Each lease has a record with a new ID.
type ownState struct {
	id atomic.Pointer[string]
	// yields means that the record in the store may have Yields set. askForTime keeps that promise.
	yields atomic.Bool

	// Only Begin and Run use these fields.
	counter     uint64 // the number of renewals that this process has tried to write
	mayBeStored bool   // a write with the current ID has begun
}

func (o *ownState) currentID() string { return *o.id.Load() }

func (o *ownState) chooseID() { o.id.Store(new(idPrefix + rand.Text())) }

// putOwnRecord writes the next record of this process. It returns the time of l.term until which
// that record lets the process serve, which counts from the start of the write.
func (l *Lease) putOwnRecord(ctx context.Context) (ends int64, err error) {
	ends = l.term.after(l.cfg.Timeout)
	l.own.counter++
	r := l.ownRecord()

	// Even a write that fails may reach the store. So the promise to yield binds from before the
	// write, and is lifted only by a write that has succeeded.
	l.own.mayBeStored = true
	if r.Yields {
		l.own.yields.Store(true)
	}

	if err := l.put(ctx, l.own.currentID(), r, recordLifetime); err != nil {
		return 0, err
	}
	l.own.yields.Store(r.Yields)
	return ends, nil
}

func (l *Lease) ownRecord() record {
	r := record{
		Process: l.cfg.Self,
		Place:   l.cfg.Place,
		Timeout: l.cfg.Timeout,
		Peers:   len(l.peers()),
		Counter: l.own.counter,
		Rules:   l.rules(),
	}
	if isWithoutCluster := l.cfg.Ask == nil; isWithoutCluster {
		r.Started = l.term.origin.UnixNano()
		r.Yields = l.mustYield()
	}
	return r
}

// endRecord marks the own record as ended. The next record gets another ID, so that a process that
// drops this record late does not drop the next one.
func (l *Lease) endRecord(ctx context.Context) error {
	if !l.own.mayBeStored {
		return nil
	}
	if err := l.drop(ctx, l.own.currentID(), l.ownRecord(), endedLifetime); err != nil {
		return err
	}
	l.own.mayBeStored = false
	l.own.chooseID()
	return nil
}

// drop marks a record as ended, in the store and then in l.others.
func (l *Lease) drop(ctx context.Context, id string, r record, lifetime time.Duration) error {
	r.Ended = true
	err := l.put(ctx, id, r, lifetime)
	if err == nil {
		l.others.end(id, r)
	}
	return err
}

func (l *Lease) put(ctx context.Context, id string, r record, lifetime time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return l.cfg.Store.RenewLease(ctx, r.lease(id), lifetime)
}
