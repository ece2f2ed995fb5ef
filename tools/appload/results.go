//go:build linux

package main

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"gopush/tools/generated"
)

// A result has one figure of a comparison, with a value for each server and round.
type result struct {
	name, label  string // the name is for bench/results, and the label for tables
	values       map[*subject][]float64
	showsHighest bool // a table shows the highest value instead of the median
	isComplete   bool // the method add ignores further values
}

func newResult(name, label string) result {
	return result{name: name, label: label, values: map[*subject][]float64{}}
}

func (r result) add(s *subject, value float64) {
	if !r.isComplete {
		r.values[s] = append(r.values[s], value)
	}
}

// ratio returns the median of the rounds' ratios between two servers.
func (r result) ratio(s, base *subject) float64 {
	var ratios []float64
	for round, value := range r.values[s] {
		ratios = append(ratios, value/r.values[base][round])
	}
	return generated.Median(ratios)
}

// cell returns the figure of a server for a table.
func (r result) cell(s *subject) string {
	if len(r.values[s]) == 0 {
		return "not measured"
	}
	return round(r.figure(s))
}

// figure sums up the values of a server, which must have some.
func (r result) figure(s *subject) float64 {
	if r.showsHighest {
		return slices.Max(r.values[s])
	}
	return generated.Median(r.values[s])
}

// round formats a figure with a decimal only if it is small.
func round(figure float64) string {
	if figure < 9.95 {
		return generated.Number(figure, 1)
	}
	return generated.Number(figure, 0)
}

func medianAndRange(values []float64) string {
	if len(values) == 0 {
		return "unknown"
	}
	return fmt.Sprintf("%.1f (%.1f to %.1f)", generated.Median(values), slices.Min(values), slices.Max(values))
}

// writeTable writes the medians into the manual, and all figures into bench/results.
func (c *comparison) writeTable() error {
	return publishTable(c.table, c.version, c.formatTable(), savedRows(c.subjects, append([]result{c.resident}, c.results...)))
}

// A savedRow is a row of a table in bench/results. Its maps have the names of the flag -servers.
type savedRow struct {
	Label   string               `json:"label,omitempty"`
	Figures map[string]float64   `json:"figures"` // as in the table, but not rounded
	Rounds  map[string][]float64 `json:"rounds"`
}

// savedRows returns the results by their names.
func savedRows(subjects []*subject, results []result) map[string]savedRow {
	rows := map[string]savedRow{}
	for _, r := range results {
		row := savedRow{r.label, map[string]float64{}, map[string][]float64{}}
		for _, s := range subjects {
			if len(r.values[s]) > 0 {
				row.Figures[s.name], row.Rounds[s.name] = r.figure(s), r.values[s]
			}
		}
		rows[r.name] = row
	}
	return rows
}

// publishTable writes a table into the manual, and its rows into bench/results. The current
// directory must be the root of the repository.
func publishTable(name, version, table string, rows map[string]savedRow) error {
	conditions := describeConditions(version)
	if err := generated.Update(generated.Page, map[string]string{name: table + conditions}); err != nil {
		return err
	}
	return generated.Save(generated.Results, name, map[string]any{
		"command": strings.Join(os.Args, " "), "conditions": strings.TrimSpace(conditions), "rows": rows,
	})
}

// describeConditions returns the paragraph that follows a table of results.
func describeConditions(version string) string {
	_, processor, _ := strings.Cut(readProcFile("cpuinfo"), "model name\t: ")
	processor, _, _ = strings.Cut(processor, "\n")
	return fmt.Sprintf("\nMeasured on %s with %s, on %d × %s.\n", time.Now().UTC().Format(time.DateOnly), version, runtime.NumCPU(), processor)
}

// formatTable returns a Markdown table with a column for each server. Its first rows say what each
// server does.
func (c *comparison) formatTable() string {
	var rows [][]string
	row := func(label string, cell func(*subject) string) {
		cells := []string{label}
		for _, s := range c.subjects {
			cells = append(cells, cell(s))
		}
		rows = append(rows, cells)
	}

	row("Work or cost", func(s *subject) string { return s.title })
	row("Keeps a message for offline clients", func(s *subject) string { return s.storage })
	row("Records that a client has received it", func(s *subject) string { return yesOrNo(s.hasReceipts) })
	row("Is asked for missed messages at a reconnect", func(s *subject) string { return yesOrNo(s.resumes) })
	row("Verifies a JWT", func(s *subject) string { return yesOrNo(s.checksJWT) })
	row("Protocol of the publisher", func(s *subject) string { return s.publisher })
	for _, r := range append([]result{c.resident}, c.results...) {
		row(r.label, func(s *subject) string { return r.cell(s) })
	}
	return generated.Table(rows)
}

func yesOrNo(isTrue bool) string {
	if isTrue {
		return "yes"
	}
	return "no"
}
