package proof

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Ledger records the pushes, faults and findings of a run. Times are measured from the start of the
// run.
type Ledger struct {
	start time.Time
	keys  []*keyLog // set at the start, never changed

	mu       sync.Mutex
	faults   []faultRecord
	refusals []refusal // the first refusal of each push that was refused
	findings []Finding // violations that were detected immediately, during the run
}

// faultRecord records a fault that was injected.
type faultRecord struct {
	kind, name string
	// times of injection and healing; the latter is 0 while the fault is active
	from, to time.Duration
	// ringChanges is the largest number of times that the ring of one node changed during the
	// fault. It is set only if maxRingChanges, which is the limit of the fault's kind, is not 0.
	ringChanges, maxRingChanges int
}

// keyLog records the pushes to one key.
type keyLog struct {
	index   int
	name    string
	channel string // the name of the key for Pusher clients; "" if it is not a key of the Pusher app
	// removesMessages means that messages of the key are removed or expire during the run. A
	// subscriber may miss them, but must then get a gap notice.
	removesMessages bool
	// failedRemoval is the time at which a request to remove messages last failed, or 0.
	failedRemoval atomic.Int64

	mu     sync.Mutex
	pushes []*push // indexed by push number
}

// push is one payload and what its pusher knows about the outcome. Only the pusher may access the
// outcome until the load has ended.
type push struct {
	key             *keyLog
	number          int
	text            string
	protocol        *pushProtocol
	stored          bool // false for an unstored message
	expire          int  // lifetime in seconds; 0 means unstored
	idempotencyKey  string
	name            string        // the name under which the push replaces others, or ""
	edits           int64         // the ID of the message that the push edits, or 0
	startedAt       time.Duration // time just before the first attempt
	ackedAt         time.Duration // time just after the first acknowledgement
	attempts        int
	unknownOutcomes int // attempts with an unknown outcome
	refusals        int // attempts that a node refused
	acked           bool
	id              int64 // acknowledged message ID; 0 if the protocol does not return it
	repeats         int   // number of acknowledgements after the first
	// message IDs in repeated acknowledgements that differ from the field id
	otherIDs []int64
}

// payload returns the exact bytes that were pushed.
func (p *push) payload() string {
	if p.protocol.quoted {
		return `"` + p.text + `"`
	}
	return p.text
}

// maxCopies returns the maximum number of times that the payload may be stored.
func (p *push) maxCopies() int {
	if p.idempotencyKey != "" {
		return 1
	}
	if p.acked {
		return p.unknownOutcomes + 1
	}
	return p.unknownOutcomes
}

func newLedger(keys int) *Ledger {
	l := &Ledger{start: time.Now()}
	forms := []string{"user-%d", "room/%d", "é %d", "a.b.%d"}
	for i := range keys {
		l.keys = append(l.keys, &keyLog{index: i, name: fmt.Sprintf(forms[i%len(forms)], i), removesMessages: i%4 == 3})
	}
	return l
}

func (l *Ledger) now() time.Duration { return time.Since(l.start) }

// recordFault notes that a fault is about to be injected, and returns its number.
func (l *Ledger) recordFault(kind, name string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults = append(l.faults, faultRecord{kind: kind, name: name, from: l.now()})
	return len(l.faults) - 1
}

// recordHealed records that a fault has been healed.
func (l *Ledger) recordHealed(number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults[number].to = l.now()
}

// hadFaultSince reports whether a fault of the given kind has been active since the given time.
func (l *Ledger) hadFaultSince(kind string, since time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.faults, func(f faultRecord) bool { return f.kind == kind && (f.to == 0 || f.to >= since) })
}

// activeFaults returns the faults that have not been healed yet.
func (l *Ledger) activeFaults() []faultRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.faults), func(f faultRecord) bool { return f.to != 0 })
}

// faultNames returns the name and the start time of each fault.
func faultNames(faults []faultRecord) (names []string) {
	for _, f := range faults {
		names = append(names, fmt.Sprintf("%s since %.3f s", f.name, f.from.Seconds()))
	}
	return names
}

// addFinding records a violation that is certain at once, without the checks at the end of the run.
func (l *Ledger) addFinding(kind Violation, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.findings = append(l.findings, Finding{kind, fmt.Sprintf(format, args...)})
}

// addPush adds a push with the key's next push number, and returns it. The parameter "padding" is
// the number of bytes to add to the payload.
func (k *keyLog) addPush(seed uint64, padding int) *push {
	k.mu.Lock()
	defer k.mu.Unlock()
	p := &push{number: len(k.pushes)}
	p.text = payloadOf(seed, k.index, p.number) + strings.Repeat("x", padding)
	if k.channel != "" {
		p.text = p.text[:min(len(p.text), maxEventBytes)]
	}
	k.pushes = append(k.pushes, p)
	return p
}

// findPush returns the push with the given number, or nil if there is none.
func (k *keyLog) findPush(number int) *push {
	k.mu.Lock()
	defer k.mu.Unlock()
	if number < 0 || number >= len(k.pushes) {
		return nil
	}
	return k.pushes[number]
}
