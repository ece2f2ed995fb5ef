package proof

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// verify checks the records of the run against the guarantees. All pushers and subscribers must
// have stopped.
func (r *run) verify(histories [][]storedMessage, loadEnded time.Duration) *Report {
	report := newReport()
	report.Seed, report.Topology, report.Seconds = r.cfg.Seed, r.cfg.Topology.Name, loadEnded.Seconds()
	for _, f := range r.ledger.findings {
		report.addFinding(f)
	}
	r.addCounts(report)
	r.ledger.countRefusals(report)
	r.ledger.checkRingChanges(report)
	r.checkWakeUps(report)
	if r.access != nil {
		r.access.checkAccess(report, histories)
	}
	if r.streams != nil {
		for _, s := range r.streams.streams {
			if r.cfg.LosesData {
				checkStreamWithLosses(s, r.ledger, report)
			} else {
				checkStream(s, r.cfg.Topology, report)
			}
		}
	}
	report.Checks["keys against the store"] = len(r.pushedKeys())
	for i, key := range r.ledger.keys {
		c := newKeyChecker(r, report, key, histories[i])
		c.checkStore()
		c.checkPrevIDs()
		c.checkOrder()
		c.checkOutboxOrder()
		for _, sub := range r.subscribers {
			if sub.key == key {
				c.checkSubscriber(sub)
			}
		}
	}
	return report
}

// addCounts adds the numbers of faults, pushes and subscriber events to the report.
func (r *run) addCounts(report *Report) {
	report.SharedRequests = int(r.sharedRequests.Load())
	for _, f := range r.ledger.faults {
		report.Faults[f.kind]++
	}
	for _, key := range r.ledger.keys {
		for _, p := range key.pushes {
			report.Pushes[p.protocol.name]++
			report.Attempts[p.protocol.name] += p.attempts
			if p.acked {
				report.Acknowledged[p.protocol.name]++
			}
			report.Refused[p.protocol.name] += min(1, p.refusals)
			report.Unknown[p.protocol.name] += min(1, p.unknownOutcomes)
		}
	}
	for _, sub := range r.subscribers {
		for _, e := range sub.events {
			switch e.kind {
			case eventOpened:
				report.Connections[sub.protocol.name]++
			case eventMessage:
				report.Deliveries[sub.protocol.name]++
			case eventGap:
				report.GapNotices[sub.protocol.name]++
			}
		}
	}
}

// keyChecker checks the records of one key.
type keyChecker struct {
	r         *run
	report    *Report
	key       *keyLog
	history   []storedMessage
	storedIDs map[int64]bool // the message IDs in history
	// messages seen in the store, in acknowledgements or by subscribers, by ID
	observed      map[int64]*observation
	ids           []int64 // sorted IDs of all observed messages
	storedPushIDs []int64 // sorted IDs of the observed messages that were pushed as stored messages

	replaced    map[int64]bool // see findReplaced; these IDs are not in storedPushIDs
	hasVersions bool           // some pushes to the key replace others
}

// observation holds what is known about the message with one ID.
type observation struct {
	number   int
	prev     int64  // ID of the previous stored message; -1 if unknown
	observer string // where the message was first seen, such as "the store"
}

func newKeyChecker(r *run, report *Report, key *keyLog, history []storedMessage) *keyChecker {
	c := &keyChecker{r: r, report: report, key: key, history: history, storedIDs: map[int64]bool{}, observed: map[int64]*observation{}}
	report.Stored += len(history)
	c.hasVersions = slices.ContainsFunc(key.pushes, func(p *push) bool { return p.name != "" })
	for _, k := range history {
		c.storedIDs[k.id] = true
		c.observe(k.id, k.number, -1, "the store")
	}
	for _, p := range key.pushes {
		// In a cluster, an unstored message without subscribers may get its ID from a node that
		// does not own the key. That ID is not comparable with the owner's IDs, so it is not
		// recorded.
		if p.acked && p.id > 0 && (p.stored || len(r.cfg.Topology.Nodes) == 1) {
			c.observe(p.id, p.number, -1, "the acknowledgement by "+p.protocol.name)
		}
	}
	for _, stored := range []bool{false, true} {
		for _, sub := range r.subscribers {
			if sub.key == key && sub.protocol.readsStore() == stored {
				c.observeDeliveries(sub)
			}
		}
	}
	c.ids = slices.Sorted(maps.Keys(c.observed))
	c.replaced = c.findReplaced()
	for _, id := range c.ids {
		if n := c.observed[id].number; n >= 0 && key.pushes[n].stored && !c.replaced[id] {
			c.storedPushIDs = append(c.storedPushIDs, id)
		}
	}
	return c
}

func (c *keyChecker) observeDeliveries(sub *subscriber) {
	for _, e := range sub.events {
		switch {
		case e.kind != eventMessage || e.id <= 0:
		case sub.protocol.readsStore() && c.hasVanished(e):
			c.countAllowed(Vanished)
		default:
			c.observe(e.id, int(e.number), e.prev, fmt.Sprintf("%v, connection %d", sub, e.connNumber))
		}
	}
}

// hasVanished reports whether the message of e was in the store only briefly, until a failover of
// the store lost it. It assumes so if all of these hold:
//
//   - Only clients that read directly from the store have seen the message.
//   - An attempt to push the message had an unknown outcome. That is also possible if a node
//     retries a message from the outbox, or if the Go SDK retries a push.
//   - The push was not acknowledged with this message ID.
func (c *keyChecker) hasVanished(e event) bool {
	if c.r.cfg.Topology.VanishReason == "" || c.observed[e.id] != nil || e.number < 0 {
		return false
	}
	p := c.key.pushes[e.number]
	mayHaveUnknownOutcome := p.unknownOutcomes > 0 || p.protocol.hidesRetries
	return mayHaveUnknownOutcome && p.id != e.id
}

// observe records an observation of the message with the given ID, and checks that it agrees with
// earlier observations.
func (c *keyChecker) observe(id int64, number int, prev int64, observer string) {
	c.report.Checks["observations of IDs"]++
	w := c.observed[id]
	if w == nil {
		c.observed[id] = &observation{number, prev, observer}
		return
	}
	if w.number != number {
		c.addFinding(Corrupted, "ID %d is %s for %s, and %s for %s", id, c.describePush(w.number), w.observer, c.describePush(number), observer)
	}
	// Clients that resume later skip more replaced messages. The lowest value could hide a loss.
	if w.prev < 0 || c.hasVersions && prev >= 0 && prev < w.prev {
		w.prev = prev
	}
	if prev >= 0 && w.prev != prev && !c.hasVersions {
		c.addFinding(Corrupted, "ID %d (%s) has prev %d for %s, and %d for %s", id, c.describePush(number), w.prev, w.observer, prev, observer)
	}
}

func (c *keyChecker) addFinding(b Violation, format string, args ...any) {
	c.report.addFinding(Finding{b, fmt.Sprintf("%q: ", c.key.name) + fmt.Sprintf(format, args...)})
}

// countAllowed counts a violation that the topology allows.
func (c *keyChecker) countAllowed(b Violation) { c.report.Allowed[b]++ }

// describePush describes a push and its outcome, for use in findings.
func (c *keyChecker) describePush(number int) string {
	if number < 0 {
		return "an unknown push"
	}
	return c.key.pushes[number].describe()
}

// describe describes the push and its outcome. The load must have ended.
func (p *push) describe() string {
	kind, what := "unstored", "not acknowledged"
	if p.stored {
		kind = fmt.Sprintf("for %d s", p.expire)
	}
	if p.acked {
		what = fmt.Sprintf("acknowledged as %d at %.3f s", p.id, p.ackedAt.Seconds())
	}
	return fmt.Sprintf("push %d (%s, %s, pushed at %.3f s, %d attempts, %d of unknown outcome, %s)",
		p.number, p.protocol.name, kind, p.startedAt.Seconds(), p.attempts, p.unknownOutcomes, what)
}

// faultsAround describes the faults that were active during or shortly around the given period.
func (c *keyChecker) faultsAround(from, to time.Duration) (names []string) {
	for _, f := range c.r.ledger.faults {
		if f.from <= to+time.Second && f.to+2*time.Second >= from {
			names = append(names, fmt.Sprintf("%s %.3f-%.3f s", f.name, f.from.Seconds(), f.to.Seconds()))
		}
	}
	return names
}
