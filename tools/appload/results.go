//go:build linux

package main

import (
	"errors"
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
	return median(ratios)
}

// cell returns the figure of a server for a table.
func (r result) cell(s *subject, withRange bool) string {
	values := r.values[s]
	if len(values) == 0 {
		return "not measured"
	}

	figure := median(values)
	if r.showsHighest {
		figure = slices.Max(values)
	}
	if !withRange {
		return round(figure)
	}
	return fmt.Sprintf("%s (%s–%s)", round(figure), round(slices.Min(values)), round(slices.Max(values)))
}

// round formats a figure with a thousands separator, and with a decimal only if it is small.
func round(figure float64) string {
	switch n := int(figure + 0.5); {
	case n >= 1000:
		return fmt.Sprintf("%d,%03d", n/1000, n%1000)
	case n >= 10:
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%.1f", figure)
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func medianAndRange(values []float64) string {
	if len(values) == 0 {
		return "unknown"
	}
	return fmt.Sprintf("%.1f (%.1f to %.1f)", median(values), slices.Min(values), slices.Max(values))
}

// writeTables writes the medians into the manual, and their ranges and conditions into the full
// results. The current directory must be the root of the repository.
func (c *comparison) writeTables() error {
	_, processor, _ := strings.Cut(readProcFile("cpuinfo"), "model name\t: ")
	processor, _, _ = strings.Cut(processor, "\n")
	conditions := fmt.Sprintf("\nMeasured on %s with %s, on %d × %s.\n", time.Now().UTC().Format(time.DateOnly), c.version, runtime.NumCPU(), processor)

	return errors.Join(
		generated.Update(generated.SummaryPage, map[string]string{c.table: c.formatTable(false)}),
		generated.Update(generated.ResultsPage, map[string]string{c.table: c.formatTable(true) + conditions}),
	)
}

// formatTable returns a Markdown table with a column for each server. Its first rows say what each
// server does.
func (c *comparison) formatTable(withRanges bool) string {
	var table strings.Builder
	row := func(label string, cell func(*subject) string) {
		table.WriteString("| " + label + " |")
		for _, s := range c.subjects {
			table.WriteString(" " + cell(s) + " |")
		}
		table.WriteString("\n")
	}
	yesOrNo := map[bool]string{true: "yes", false: "no"}

	row("Work or cost", func(s *subject) string { return s.title })
	row("---", func(*subject) string { return "---" })
	row("Keeps a message for offline clients", func(s *subject) string { return s.storage })
	row("Records that a client has received it", func(s *subject) string { return yesOrNo[s.hasReceipts] })
	row("Is asked for missed messages at a reconnect", func(s *subject) string { return yesOrNo[s.resumes] })
	row("Verifies a JWT", func(s *subject) string { return yesOrNo[s.checksJWT] })
	row("Protocol of the publisher", func(s *subject) string { return s.publisher })
	for _, r := range append([]result{c.resident}, c.results...) {
		row(r.label, func(s *subject) string { return r.cell(s, withRanges) })
	}
	return table.String()
}
