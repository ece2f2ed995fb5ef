package proof

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// settle waits until all nodes are ready and every resuming device has received all stored messages
// of its key. It returns the stored messages by key.
func (r *run) settle(ctx context.Context) (histories [][]kept, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.SettleFor+startTime+probeLeast+probeTime)
	defer cancel()
	for _, n := range r.cfg.Topology.Nodes {
		if err := n.WaitReady(ctx); err != nil {
			return nil, fmt.Errorf("%s is not ready after all was healed: %w; its output is in %s", n.Name, err, n.Log)
		}
	}
	r.logf("the load has ended")
	for deadline := r.ledger.now() + r.cfg.SettleFor; ; pause(ctx, 250*time.Millisecond) {
		if histories, err = r.histories(ctx, r.subscribedKeys()); err != nil {
			return nil, err
		}
		if r.complete(histories) && r.allTold() || r.ledger.now() > deadline {
			r.logf("settled")
			return r.probed(ctx, deadline)
		}
	}
}

// probed runs the probes and then returns the stored messages by key.
func (r *run) probed(ctx context.Context, deadline time.Duration) (histories [][]kept, err error) {
	r.probe(ctx, deadline)
	r.logf("probed")
	if histories, err = r.histories(ctx, r.pushedKeys()); err == nil {
		err = ctx.Err()
	}
	return histories, err
}

// historyReaders is the number of keys whose messages are read at the same time.
const historyReaders = 32

// histories reads the stored messages of keys. The result is indexed like the keys of the ledger.
func (r *run) histories(ctx context.Context, keys []*keyLog) ([][]kept, error) {
	all, errs := make([][]kept, len(r.ledger.keys)), make([]error, historyReaders)
	client := r.newClient()
	defer client.CloseIdleConnections()
	var reading sync.WaitGroup
	for reader := range errs {
		reading.Go(func() {
			for i := reader; i < len(keys) && errs[reader] == nil; i += historyReaders {
				all[keys[i].index], errs[reader] = r.history(ctx, client, keys[i])
			}
		})
	}
	reading.Wait()
	return all, cmp.Or(errs...)
}

// subscribedKeys returns the keys that have a device.
func (r *run) subscribedKeys() (keys []*keyLog) {
	for _, d := range r.devices {
		keys = append(keys, d.key)
	}
	slices.SortFunc(keys, func(a, b *keyLog) int { return a.index - b.index })
	return slices.Compact(keys)
}

// pushedKeys returns the keys to which a push was attempted.
func (r *run) pushedKeys() []*keyLog {
	return slices.DeleteFunc(slices.Clone(r.ledger.keys), func(k *keyLog) bool { return k.pushed(0) == nil })
}

// complete reports whether all resuming devices have received all stored messages.
func (r *run) complete(histories [][]kept) bool {
	for _, d := range r.devices {
		if d.how.resumes && d.lacks(histories[d.key.index]) {
			return false
		}
	}
	return true
}

// allTold reports whether every device that gets gap notices has received the last messages of its
// key, or a notice for them.
func (r *run) allTold() bool {
	acked := r.ackedMids()
	for _, d := range r.devices {
		if d.how.told && d.ignorant(acked[d.key.index]) {
			return false
		}
	}
	return true
}

// mark is the ID of a stored message and the time of its acknowledgement.
type mark struct {
	mid  int64
	done time.Duration
}

// ackedMids returns the acknowledged stored messages of each key whose IDs are known to a pusher or
// a device.
func (r *run) ackedMids() [][]mark {
	acked := make([][]mark, len(r.ledger.keys))
	for i, key := range r.ledger.keys {
		for _, p := range key.pushes {
			if r.isOwed(p) && p.mid > 0 {
				acked[i] = append(acked[i], mark{p.mid, p.done})
			}
		}
	}
	for _, d := range r.devices {
		d.mu.Lock()
		for _, e := range d.events {
			if e.what == got && e.number >= 0 {
				if p := d.key.pushes[e.number]; r.isOwed(p) && p.mid == 0 {
					acked[d.key.index] = append(acked[d.key.index], mark{e.mid, p.done})
				}
			}
		}
		d.mu.Unlock()
	}
	return acked
}

// ignorant reports whether the device still needs one of these messages, or a gap notice for it.
func (d *device) ignorant(acked []mark) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	told := lastGap(d.events)
	return slices.ContainsFunc(acked, func(m mark) bool { return m.mid > d.last && !told.covers(m.mid, m.done) })
}

// lastGap returns the last gap notice of the latest connection, or the zero event if there is none.
// For a client that remembers notices, earlier connections count too.
func lastGap(events []event) event {
	for _, e := range slices.Backward(events) {
		switch e.what {
		case gap:
			return e
		case opened:
			if !e.again {
				return event{}
			}
		}
	}
	return event{}
}

// covers reports whether the gap notice e accounts for a missing message. That is the case if the
// message's ID is within the gap, or if the message was acknowledged before the notice. The latter
// counts because a resume has only one notice, even if newer messages are missing as well. See
// docs/reference/protocol.md, "Resume".
func (e event) covers(mid int64, done time.Duration) bool {
	return e.what == gap && (e.mid == 0 || mid <= e.mid || done <= e.at)
}

// lacks reports whether the device has yet to receive one of the stored messages.
func (d *device) lacks(history []kept) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, k := range history {
		if k.number >= 0 && !d.has[k.number] && (k.mid > d.last || d.how.stored) {
			return true
		}
	}
	return false
}

// isOwed reports whether the run waits until clients have received p or a gap notice. It does not
// wait for a message that a restore may have removed: a client at position 0 gets no notice of it.
func (r *run) isOwed(p *push) bool {
	return p.acked && p.stored && !r.ledger.mayBeRolledBack(p)
}
