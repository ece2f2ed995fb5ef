package proof

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// Summary holds the reports of several runs. It is written as JSON, and its tables appear in
// docs/internals/reliability.md.
type Summary struct {
	Reports []*Report `json:"reports"`
}

// ReadSummary reads a file written by WriteFile. If the file does not exist, it returns an empty
// summary.
func ReadSummary(file string) (*Summary, error) {
	s := &Summary{}
	text, err := os.ReadFile(file)
	if os.IsNotExist(err) {
		return s, nil
	}
	if err == nil {
		err = json.Unmarshal(text, s)
	}
	return s, err
}

// Add adds the report of a run.
func (s *Summary) Add(r *Report) { s.Reports = append(s.Reports, r) }

// WriteFile writes the summary as JSON.
func (s *Summary) WriteFile(file string) error {
	text, err := json.MarshalIndent(s, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(text, '\n'), 0o644)
}

// totals holds the totals of several runs.
type totals struct {
	runs, faults, pushes, deliveries, gaps int
	seconds                                float64
	violations, allowedLosses              int
	endings, endingsInFaults               int
	// The pushes in the runs that counted refusals: all of them, those that were refused, and those
	// with an unknown outcome.
	counted, refused, unknown int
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
	if r.Refused != nil {
		w.refused += total(r.Refused)
		w.unknown += total(r.Unknown)
		w.counted += total(r.Pushes)
	}
	w.allowedLosses += r.Allowed[Lost]
	for _, n := range r.Violations {
		w.violations += n
	}
}

// formatRefused returns the cell of the column "Refused pushes".
func (w *totals) formatRefused() string {
	if w.counted == 0 {
		return "not counted"
	}
	return fmt.Sprintf("%d refused and %d unknown of %d", w.refused, w.unknown, w.counted)
}

// Tables returns the results for docs/internals/reliability.md. Every statement is computed from
// the reports, so that the page is true for any selection of runs.
func (s *Summary) Tables() string {
	var all totals
	rows, faults, withCentrifuge := map[string]*totals{}, map[string]bool{}, 0
	withPusher, withStreams := &totals{}, &totals{}
	for _, r := range s.Reports {
		all.add(r)
		if r.Pushes[triggerName] > 0 {
			withPusher.add(r)
		}
		if r.Pushes[appendName] > 0 {
			withStreams.add(r)
		}
		rows[r.Topology] = cmp.Or(rows[r.Topology], &totals{})
		rows[r.Topology].add(r)
		for kind := range r.Faults {
			faults[kind] = true
		}
		if r.hasCentrifugeClients() {
			withCentrifuge++
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "The table covers %d runs with %.0f minutes of load and %d faults of %d kinds. **Violations of the guarantees: %d.**\n",
		all.runs, all.seconds/60, all.faults, len(faults), all.violations)
	if withCentrifuge < all.runs {
		fmt.Fprintf(&b, "%d of these runs had no Centrifuge clients, EventSource clients or scenarios.\n",
			all.runs-withCentrifuge)
	}
	fmt.Fprintf(&b, "Pusher clients took part in %d runs (%.0f minutes), and writers and readers of streams in %d runs (%.0f minutes).\n",
		withPusher.runs, withPusher.seconds/60, withStreams.runs, withStreams.seconds/60)
	if all.endings > 0 {
		fmt.Fprintf(&b, "The runs named \"end of access\" banned, removed or erased %d users, %d of them during a fault.\n", all.endings, all.endingsInFaults)
	}
	b.WriteString("\n| Setup | Runs | Minutes | Faults | Acknowledged pushes | Refused pushes | Deliveries | Gap notices | Violations |\n" +
		"| --- | --- | --- | --- | --- | --- | --- | --- | --- |\n")
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		w := rows[name]
		fmt.Fprintf(&b, "| %s | %d | %.0f | %d | %d | %s | %d | %d | %d",
			name, w.runs, w.seconds/60, w.faults, w.pushes, w.formatRefused(), w.deliveries, w.gaps, w.violations)
		if w.allowedLosses > 0 {
			fmt.Fprintf(&b, ", not counting %d losses that this setup [allows](#limits)", w.allowedLosses)
		}
		b.WriteString(" |\n")
	}
	return b.String()
}

// hasCentrifugeClients reports whether a client of the run used the Centrifuge protocol.
func (r *Report) hasCentrifugeClients() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(r.Connections)), func(client string) bool {
		return strings.HasPrefix(client, "Centrifuge")
	})
}
