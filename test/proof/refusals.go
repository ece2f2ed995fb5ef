package proof

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

// A refusal is an attempt to push that a node answered with an error, without storing anything.
type refusal struct {
	from, to time.Duration // the start and the end of the attempt
	answer   string
}

// recordRefusal records that a node has refused an attempt that began at the given time.
func (l *Ledger) recordRefusal(began time.Duration, answer error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refusals = append(l.refusals, refusal{began, l.now(), generalize(answer.Error())})
}

// generalize returns the beginning of an answer without digits, so that answers which differ only
// in names of nodes and in addresses are counted together.
func generalize(answer string) string {
	return fmt.Sprintf("%.110s", strings.Join(strings.FieldsFunc(strings.TrimSpace(answer), unicode.IsDigit), ""))
}

// countRefusals adds the refusals to the report, by fault and by answer.
func (l *Ledger) countRefusals(report *Report) {
	for _, r := range l.refusals {
		var kinds []string
		for _, f := range l.faults {
			if f.overlaps(r.from, r.to) {
				kinds = append(kinds, f.kind)
			}
		}
		slices.Sort(kinds)
		report.RefusedDuring[cmp.Or(strings.Join(slices.Compact(kinds), " and "), "no fault")]++
		report.refusedWith[r.answer]++
	}
}

// overlaps reports whether the fault, which must be healed, was active during the given period.
func (f faultRecord) overlaps(from, to time.Duration) bool { return f.from <= to && f.to >= from }
