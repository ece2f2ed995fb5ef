//go:build linux

package main

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"gopush/tools/generated"
)

// A result has one figure of a comparison, with a value for each server and round.
type result struct {
	label        string
	values       map[*subject][]float64
	showsHighest bool // a table shows the highest value instead of the median
	isComplete   bool // the method add ignores further values
}

func newResult(label string) result { return result{label: label, values: map[*subject][]float64{}} }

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
	values := r.values[s]
	if len(values) == 0 {
		return "not measured"
	}

	figure := generated.Median(values)
	if r.showsHighest {
		figure = slices.Max(values)
	}
	return round(figure)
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

// writeTable writes the medians into the manual. The current directory must be the root of the
// repository.
func (c *comparison) writeTable() error {
	return generated.Update(generated.Page, map[string]string{c.table: c.formatTable() + describeConditions(c.version)})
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
	yesOrNo := map[bool]string{true: "yes", false: "no"}

	row("Work or cost", func(s *subject) string { return s.title })
	row("Keeps a message for offline clients", func(s *subject) string { return s.storage })
	row("Records that a client has received it", func(s *subject) string { return yesOrNo[s.hasReceipts] })
	row("Is asked for missed messages at a reconnect", func(s *subject) string { return yesOrNo[s.resumes] })
	row("Verifies a JWT", func(s *subject) string { return yesOrNo[s.checksJWT] })
	row("Protocol of the publisher", func(s *subject) string { return s.publisher })
	for _, r := range append([]result{c.resident}, c.results...) {
		row(r.label, func(s *subject) string { return r.cell(s) })
	}
	return generated.Table(rows)
}
