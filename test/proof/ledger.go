package proof

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// Ledger records the pushes, faults and findings of a run. Times are measured from the start of the
// run.
type Ledger struct {
	began time.Time
	keys  []*keyLog // set at the start, never changed

	mu       sync.Mutex
	faults   []injected
	findings []Finding // violations that were detected immediately, during the run
}

// injected records a fault that was injected.
type injected struct {
	kind, name string
	from, to   time.Duration // to is 0 while the fault is active
}

// keyLog records the pushes to one key.
type keyLog struct {
	index int
	name  string
	// fleeting means that messages of the key are removed or expire during the run. A device may
	// miss them, but must then get a gap notice.
	fleeting bool

	mu     sync.Mutex
	pushes []*push // by number
}

// push is one payload and what its pusher knows about the outcome. The pusher owns it until the
// load has ended.
type push struct {
	key      *keyLog
	number   int
	text     string
	way      *way
	stored   bool // false for an unstored message
	expire   int  // lifetime in seconds; 0 means unstored
	idem     string
	begun    time.Duration // before the first attempt
	done     time.Duration // after the acknowledgement
	attempts int
	doubts   int // attempts with an unknown outcome
	acked    bool
	mid      int64   // acknowledged message ID; 0 if the protocol does not return it
	repeats  int     // number of acknowledgements after the first
	others   []int64 // IDs in those acknowledgements that differ from mid
}

// sent returns the exact bytes that were pushed.
func (p *push) sent() string {
	if p.way.quoted {
		return `"` + p.text + `"`
	}
	return p.text
}

// copies returns the maximum number of times that the payload may be stored.
func (p *push) copies() int {
	if p.idem != "" {
		return 1
	}
	if p.acked {
		return p.doubts + 1
	}
	return p.doubts
}

func newLedger(keys int) *Ledger {
	l := &Ledger{began: time.Now()}
	forms := []string{"user-%d", "room/%d", "é %d", "a.b.%d"}
	for i := range keys {
		l.keys = append(l.keys, &keyLog{index: i, name: fmt.Sprintf(forms[i%len(forms)], i), fleeting: i%4 == 3})
	}
	return l
}

func (l *Ledger) now() time.Duration { return time.Since(l.began) }

// fault notes that a fault is about to be injected, and returns its number.
func (l *Ledger) fault(kind, name string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults = append(l.faults, injected{kind: kind, name: name, from: l.now()})
	return len(l.faults) - 1
}

// healed records that a fault has been healed.
func (l *Ledger) healed(number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults[number].to = l.now()
}

// find records a violation that no later event can explain.
func (l *Ledger) find(kind Breach, format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.findings = append(l.findings, Finding{kind, fmt.Sprintf(format, args...)})
}

// add returns a push with the next number of the key.
func (k *keyLog) add(seed uint64, padding int) *push {
	k.mu.Lock()
	defer k.mu.Unlock()
	p := &push{number: len(k.pushes)}
	p.text = payloadOf(seed, k.index, p.number) + strings.Repeat("x", padding)
	k.pushes = append(k.pushes, p)
	return p
}

// pushed returns the push with the given number, or nil if there is none.
func (k *keyLog) pushed(number int) *push {
	k.mu.Lock()
	defer k.mu.Unlock()
	if number < 0 || number >= len(k.pushes) {
		return nil
	}
	return k.pushes[number]
}
