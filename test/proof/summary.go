package proof

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

// Summary holds the reports of several runs. Its totals appear in docs/internals/reliability.md.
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

// Totals returns the results for docs/internals/reliability.md. Every statement is computed from
// the reports, so that the page is true for any selection of runs.
func (s *Summary) Totals() string {
	if len(s.Reports) == 0 {
		return "No runs of this version have been recorded.\n"
	}
	var seconds float64
	var faults, pushes, violations int
	kinds := map[string]bool{}
	for _, r := range s.Reports {
		seconds += r.Seconds
		faults += total(r.Faults)
		pushes += total(r.Acknowledged)
		for _, n := range r.Violations {
			violations += n
		}
		for kind := range r.Faults {
			kinds[kind] = true
		}
	}
	const format = "In %d runs with %.0f minutes of load, the nodes acknowledged %d pushes under %d faults of %d kinds.\n" +
		"**Violations of the guarantees: %d.**\n"
	return fmt.Sprintf(format, len(s.Reports), seconds/60, pushes, faults, len(kinds), violations)
}
