package proof

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// settle waits until all nodes are ready and every resuming subscriber has received all stored
// messages of its key. It returns the stored messages by key.
func (r *run) settle(ctx context.Context) (histories [][]storedMessage, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.SettleTimeout+startTimeout+minProbeDuration+probeTimeout)
	defer cancel()
	for _, n := range r.cfg.Topology.Nodes {
		if err := n.WaitReady(ctx); err != nil {
			return nil, fmt.Errorf("%s is not ready after all faults were healed: %w; its output is in %s", n.Name, err, n.Log)
		}
	}
	r.logf("the load has ended")
	if err := r.awaitEmptyOutbox(ctx); err != nil {
		return nil, err
	}
	for deadline := r.ledger.now() + r.cfg.SettleTimeout; ; sleep.For(ctx, 250*time.Millisecond) {
		if histories, err = r.readHistories(ctx, r.subscribedKeys()); err != nil {
			return nil, err
		}
		switch behind, missing := r.findSubscriberBehind(histories); {
		case r.hasOldVersions(histories) && r.ledger.now() <= deadline:
			continue
		case behind == nil:
			r.logf("settled")
		case r.ledger.now() > deadline:
			r.logf("%v has not caught up in time; it lacks %s; %s", behind, missing, behind.describeRecentEvents())
			r.reportLateMessages(histories)
		default:
			continue
		}
		return r.probeAndReadHistories(ctx, deadline)
	}
}

// probeAndReadHistories runs the probes and then returns the stored messages by key.
func (r *run) probeAndReadHistories(ctx context.Context, deadline time.Duration) (histories [][]storedMessage, err error) {
	r.probe(ctx, deadline)
	r.logf("probed")
	histories, err = r.readHistories(ctx, r.pushedKeys())
	if err == nil {
		err = ctx.Err()
	}
	return histories, err
}

// historyReaders is the number of keys whose messages are read at the same time.
const historyReaders = 32

// readHistories reads the stored messages of keys. The result is indexed like the keys of the
// ledger.
func (r *run) readHistories(ctx context.Context, keys []*keyLog) ([][]storedMessage, error) {
	all, errs := make([][]storedMessage, len(r.ledger.keys)), make([]error, historyReaders)
	client := r.newClient()
	defer client.CloseIdleConnections()
	var reading sync.WaitGroup
	for reader := range errs {
		reading.Go(func() {
			for i := reader; i < len(keys) && errs[reader] == nil; i += historyReaders {
				all[keys[i].index], errs[reader] = r.readHistory(ctx, client, keys[i])
			}
		})
	}
	reading.Wait()
	return all, cmp.Or(errs...)
}

// subscribedKeys returns the keys that have a subscriber.
func (r *run) subscribedKeys() (keys []*keyLog) {
	for _, sub := range r.subscribers {
		keys = append(keys, sub.key)
	}
	slices.SortFunc(keys, func(a, b *keyLog) int { return a.index - b.index })
	return slices.Compact(keys)
}

// pushedKeys returns the keys to which a push was attempted.
func (r *run) pushedKeys() []*keyLog {
	return slices.DeleteFunc(slices.Clone(r.ledger.keys), func(k *keyLog) bool { return k.findPush(0) == nil })
}

// findSubscriberBehind returns a subscriber that has yet to receive a stored message, or a gap
// notice for the last messages of its key, and describes what is missing. It returns nil if there
// is no such subscriber.
func (r *run) findSubscriberBehind(histories [][]storedMessage) (_ *subscriber, missing string) {
	acked := r.ackedMessages()
	for _, sub := range r.subscribers {
		if m, ok := sub.findMissingStored(histories[sub.key.index]); ok && sub.protocol.resumes {
			return sub, fmt.Sprintf("the stored ID %d: %s", m.id, sub.key.pushes[m.number].describe())
		}
		if m, ok := sub.findMissingAcked(acked[sub.key.index]); ok && sub.protocol.getsGapNotices {
			return sub, fmt.Sprintf("ID %d, acknowledged at %.3f s, or a gap notice for it", m.id, m.ackedAt.Seconds())
		}
	}
	return nil, ""
}

// reportLateMessages adds a finding for each subscriber that lacks an acknowledged stored message.
// It must run before the probes, because their pushes would deliver the message. Only a push with
// an unknown outcome may wait, because the safety net can take longer than the run.
func (r *run) reportLateMessages(histories [][]storedMessage) {
	for _, sub := range r.subscribers {
		mayWait := func(m storedMessage) bool { return m.number < 0 || !r.mustBeDelivered(sub.key.pushes[m.number]) }
		due := slices.DeleteFunc(slices.Clone(histories[sub.key.index]), mayWait)
		if m, ok := sub.findMissingStored(due); ok && sub.protocol.resumes {
			r.ledger.addFinding(Late, "%v lacks %s; %s", sub, sub.key.pushes[m.number].describe(), sub.describeRecentEvents())
		}
	}
}

// ackedMessage is the ID of a stored message and the time of its acknowledgement.
type ackedMessage struct {
	id      int64
	ackedAt time.Duration
}

// ackedMessages returns the acknowledged stored messages of each key whose IDs are known to a
// pusher or a subscriber.
func (r *run) ackedMessages() [][]ackedMessage {
	acked := make([][]ackedMessage, len(r.ledger.keys))
	for i, key := range r.ledger.keys {
		for _, p := range key.pushes {
			if r.mustBeDelivered(p) && p.id > 0 {
				acked[i] = append(acked[i], ackedMessage{p.id, p.ackedAt})
			}
		}
	}
	for _, sub := range r.subscribers {
		sub.mu.Lock()
		for _, e := range sub.events {
			if e.kind == eventMessage && e.number >= 0 {
				if p := sub.key.pushes[e.number]; r.mustBeDelivered(p) && p.id == 0 {
					acked[sub.key.index] = append(acked[sub.key.index], ackedMessage{e.id, p.ackedAt})
				}
			}
		}
		sub.mu.Unlock()
	}
	return acked
}

// findMissingAcked returns one of the given messages that is newer than the subscriber's last
// message and is not covered by a gap notice.
func (sub *subscriber) findMissingAcked(acked []ackedMessage) (_ ackedMessage, found bool) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	notice := lastGap(sub.events)
	for _, m := range acked {
		if m.id > sub.lastID && !notice.covers(m.id, m.ackedAt) {
			return m, true
		}
	}
	return ackedMessage{}, false
}

// lastGap returns the last gap notice of the latest connection, or the zero event if there is none.
// For a client that remembers notices, earlier connections count too.
func lastGap(events []event) event {
	for _, e := range slices.Backward(events) {
		switch e.kind {
		case eventGap:
			return e
		case eventOpened:
			if !e.remembersNotices {
				return event{}
			}
		}
	}
	return event{}
}

// covers reports whether the gap notice e accounts for a missing message with the given ID and time
// of acknowledgement. That is the case if the ID is within the gap, or if the message was
// acknowledged before the notice arrived. The second case counts because a resume has only one
// notice, even if newer messages are missing as well. See docs/reference/protocol.md, "Resume".
func (e event) covers(id int64, done time.Duration) bool {
	return e.kind == eventGap && (e.id == 0 || id <= e.id || done <= e.at)
}

// findMissingStored returns the first stored message that the subscriber has yet to receive.
func (sub *subscriber) findMissingStored(history []storedMessage) (_ storedMessage, found bool) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	for _, k := range history {
		if k.number < 0 || sub.received[k.number] {
			continue
		}
		if k.id > sub.lastID {
			return k, true
		}

		// The subscriber may have read past a removed message, before a fault undid the removal.
		c := keyChecker{r: sub.r, key: sub.key}
		mayHaveBeenAbsent := c.mayBeRestored(k.number) || c.mayHaveReappeared(k.number)
		if sub.protocol.storedOnly && !mayHaveBeenAbsent {
			return k, true
		}
	}
	return storedMessage{}, false
}

// mustBeDelivered reports whether the run waits until clients have received p or a gap notice for
// it. The run does not wait for a message that a restore may have removed, because a client that
// resumes from ID 0 gets no gap notice for that message.
func (r *run) mustBeDelivered(p *push) bool {
	return p.acked && p.stored && !r.ledger.mayBeRolledBack(p)
}
