package proof

import (
	"strings"
	"testing"
	"time"
)

func TestSubscriberBehindIsReportedWithMissingMessage(t *testing.T) {
	t.Parallel()
	r := newRun(Config{Load: Load{}.withDefaults()})
	sub := r.addSubscriber(subscriberProtocols()[0], r.ledger.keys[0])
	p := sub.key.addPush(1, 0)
	p.protocol, p.stored, p.acked, p.id = pushProtocols()[0], true, true, 44
	for want, history := range map[string][]storedMessage{
		"the stored ID 44: push 0 (HTTP v1": {{p.id, p.number}},
		"ID 44, acknowledged at":            nil,
	} {
		if behind, missing := r.findSubscriberBehind([][]storedMessage{history}); behind != sub || !strings.HasPrefix(missing, want) {
			t.Errorf("%v lacks %q, want %q", behind, missing, want)
		}
	}
}

func TestOnlyAcknowledgedMessageIsReportedAsLate(t *testing.T) {
	t.Parallel()
	for isAcked, want := range map[bool]int{false: 0, true: 1} {
		r := newRun(Config{Load: Load{}.withDefaults()})
		sub := r.addSubscriber(subscriberProtocols()[0], r.ledger.keys[0])
		// The push with an unknown outcome must not hide the one after it.
		unknown, p := sub.key.addPush(1, 0), sub.key.addPush(1, 0)
		unknown.protocol, unknown.stored = pushProtocols()[0], true
		p.protocol, p.stored, p.acked = pushProtocols()[0], true, isAcked
		r.reportLateMessages([][]storedMessage{{{43, unknown.number}, {44, p.number}}})
		if got := r.ledger.findings; len(got) != want {
			t.Errorf("with acked = %t, the findings are %v, want %d", isAcked, got, want)
		}
	}
}

func TestMessageWhoseRemovalWasUndoneIsNotAwaited(t *testing.T) {
	t.Parallel()
	const id = 44
	for name, c := range map[string]struct {
		position                             int64
		isTrimmed, isRestored, hasFailedOver bool
		wantLate                             bool
	}{
		"trimmed and restored":      {position: id + 1, isTrimmed: true, isRestored: true},
		"trimmed before a failover": {position: id + 1, isTrimmed: true, hasFailedOver: true},
		"only trimmed":              {position: id + 1, isTrimmed: true, wantLate: true},
		"only restored":             {position: id + 1, isRestored: true, wantLate: true},
		"above the position":        {position: id - 1, isTrimmed: true, isRestored: true, wantLate: true},
	} {
		r := newRun(Config{Load: Load{}.withDefaults(), Topology: &Topology{}})
		sub := r.addSubscriber(&subscriberProtocol{name: "XREAD", resumes: true, storedOnly: true}, r.ledger.keys[0])
		sub.lastID, sub.key.removesMessages = c.position, c.isTrimmed
		p := sub.key.addPush(1, 0)
		p.protocol, p.stored, p.acked = pushProtocols()[0], true, true
		if c.isRestored {
			r.ledger.faults = []faultRecord{{kind: restoreName, from: time.Hour, to: 2 * time.Hour}}
		}
		if c.hasFailedOver {
			r.cfg.Topology.VanishReason = "failover"
			sub.key.failedRemoval.Store(int64(time.Hour))
		}

		r.reportLateMessages([][]storedMessage{{{id, p.number}}})
		if isLate := len(r.ledger.findings) > 0; isLate != c.wantLate {
			t.Errorf("%s: the findings are %v; want a late message: %t", name, r.ledger.findings, c.wantLate)
		}
	}
}
