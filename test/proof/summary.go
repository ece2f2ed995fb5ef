package proof

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// Summary holds the reports of several runs. Its table appears in docs/internals/reliability.md.
type Summary struct{ Reports []*Report }

// ReadSummary reads the reports that AppendReport has written to a file.
func ReadSummary(file string) (*Summary, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	s := &Summary{}
	for line := range bytes.Lines(text) {
		r := &Report{}
		if err := json.Unmarshal(line, r); err != nil {
			return nil, fmt.Errorf("report %d of %s: %w", len(s.Reports)+1, file, err)
		}
		s.Reports = append(s.Reports, r)
	}
	return s, nil
}

// AppendReport adds a report to a file as one line of JSON. Several processes may do so at once.
func AppendReport(file string, r *Report) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(r), f.Close())
}

// totals holds the totals of several runs.
type totals struct {
	runs, faults, pushes, deliveries, gaps int
	seconds                                float64
	violations, allowedLosses              int
	endings, endingsInFaults               int
	otherEndings                           int
	refused, unknown                       int // pushes
}

func (w *totals) add(r *Report) {
	w.runs++
	w.seconds += r.Seconds
	w.faults += total(r.Faults)
	w.pushes += total(r.Acknowledged)
	w.deliveries += total(r.Deliveries)
	w.gaps += total(r.GapNotices)
	w.endings += total(r.Endings)
	w.endingsInFaults += total(r.EndedDuring)
	w.otherEndings += r.Checks[otherEndings]
	w.refused += total(r.Refused)
	w.unknown += total(r.Unknown)
	w.allowedLosses += r.Allowed[Lost]
	for _, n := range r.Violations {
		w.violations += n
	}
}

// Tables returns the results for docs/internals/reliability.md. Every statement is computed from
// the reports, so that the page is true for any selection of runs.
func (s *Summary) Tables() string {
	if len(s.Reports) == 0 {
		return "No runs of this version have been recorded.\n"
	}
	var all totals
	rows, faults := map[string]*totals{}, map[string]bool{}
	for _, r := range s.Reports {
		all.add(r)
		rows[r.Topology] = cmp.Or(rows[r.Topology], &totals{})
		rows[r.Topology].add(r)
		for kind := range r.Faults {
			faults[kind] = true
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "The table covers %d runs with %.0f minutes of load and %d faults of %d kinds. **Violations of the guarantees: %d.**\n",
		all.runs, all.seconds/60, all.faults, len(faults), all.violations)
	if all.endings > 0 {
		fmt.Fprintf(&b, "The runs named \"end of access\" banned, removed or erased %d users, %d of them during a fault.\n", all.endings, all.endingsInFaults)
		fmt.Fprintf(&b, "Of these users, %d were Pusher users or readers of streams.\n", all.otherEndings)
	}
	b.WriteString("\n| Setup | Runs | Minutes | Faults | Acknowledged pushes | Refused / unknown | Deliveries | Gap notices | Violations |\n" +
		"| --- | --- | --- | --- | --- | --- | --- | --- | --- |\n")
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		w := rows[name]
		fmt.Fprintf(&b, "| %s | %d | %.0f | %d | %d | %d / %d | %d | %d | %d",
			name, w.runs, w.seconds/60, w.faults, w.pushes, w.refused, w.unknown, w.deliveries, w.gaps, w.violations)
		if w.allowedLosses > 0 {
			fmt.Fprintf(&b, ", not counting %d losses that this setup [allows](#limits)", w.allowedLosses)
		}
		b.WriteString(" |\n")
	}
	return b.String()
}
