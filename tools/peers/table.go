package main

import (
	"cmp"
	"fmt"
	"slices"

	"gopush/tools/generated"
)

// equalityTolerance is the relative difference up to which the summary calls two servers equal.
const equalityTolerance = 0.1

// results holds the result of each load, by its ID.
type results map[string]*workloadResult

// tableOfAll returns a table with a column for each subject of the first row.
func (all results) tableOfAll(rows []row) string {
	return generated.Table(all.cellsOfAll(rows, rows[0].subjects))
}

// cellsOfAll returns a table with the given columns, to which subjects are matched by their labels.
func (all results) cellsOfAll(rows []row, columns []subject) [][]string {
	titles := []string{"Workload", "Figure"}
	for _, s := range columns {
		titles = append(titles, s.label)
	}

	table := [][]string{append(titles, "Name")}
	for _, r := range rows {
		cells := []string{r.title, r.metric.title}
		for _, column := range columns {
			cell := "–"
			if s, ok := r.subjectWith(column.label); ok {
				cell = r.cell(all[r.load.id], s)
			}
			cells = append(cells, cell)
		}
		table = append(table, append(cells, r.name()))
	}
	return table
}

// tableOfPrivate returns the table of private messages. Each round gives one ratio to Redis, which
// varies less than the figures do.
func (all results) tableOfPrivate() string {
	const column = 4 // follows that of Redis
	rows := privateRows()
	table := all.cellsOfAll(rows, []subject{gopush, redis, nats, mosquitto, nchan})
	table[0] = slices.Insert(table[0], column, "gopush ÷ Redis")
	for i, r := range rows {
		rival, _ := r.subjectWith(redis.label)
		ratios := all[r.load.id].ratios(r.subjects[0].id, rival.id, r.metric.name)
		table[i+1] = slices.Insert(table[i+1], column, formatRange(ratios, 2))
	}
	return generated.Table(table)
}

// subjectWith returns the subject of the row that has the label.
func (r row) subjectWith(label string) (s subject, ok bool) {
	i := slices.IndexFunc(r.subjects, func(s subject) bool { return s.label == label })
	if i < 0 {
		return subject{}, false
	}
	return r.subjects[i], true
}

// tableOfBest returns a table that compares gopush with the best rival of each row.
func (all results) tableOfBest(rows []row) string {
	table := [][]string{{"Workload", "Figure", "gopush", "Best measured rival", "Better", "Name"}}
	for _, r := range rows {
		table = append(table, slices.Concat([]string{r.title, r.metric.title}, r.compare(all[r.load.id]), []string{r.name()}))
	}
	return generated.Table(table)
}

// name returns the cell with the name that selects the row's load, unless the row above has it.
func (r row) name() string {
	if r.title == "" {
		return ""
	}
	return "`" + r.load.id + "`"
}

// compare returns the cells for gopush, for its best rival, and for the better of the two.
func (r row) compare(o *workloadResult) []string {
	ours := r.subjects[0]
	rivals := slices.DeleteFunc(slices.Clone(r.subjects[1:]), func(s subject) bool { return len(r.valuesOf(o, s)) == 0 })
	if len(rivals) == 0 || len(r.valuesOf(o, ours)) == 0 {
		return []string{r.cell(o, ours), "–", "not measured"}
	}

	median := func(s subject) float64 { return generated.Median(r.valuesOf(o, s)) }
	best := rivals[0]
	for _, s := range rivals {
		if r.metric.isBetter(median(s), median(best)) {
			best = s
		}
	}

	ratio, better := median(ours)/median(best), "**the rival**"
	switch {
	case o.seriesOf(ours.id).describeFailures() != "":
		better = "gopush failed"
	case max(ratio, 1/ratio) < 1+equalityTolerance:
		better = "about equal"
	case r.metric.isBetter(ratio, 1):
		better = "gopush"
	}
	return []string{r.cell(o, ours), best.label + ": " + r.cell(o, best), better}
}

// cell returns the median of a subject, followed by its failures.
func (r row) cell(o *workloadResult, s subject) string {
	text := "–"
	if values := r.valuesOf(o, s); len(values) > 0 {
		text = generated.Number(generated.Median(values), r.metric.digits)
	}
	return text + o.seriesOf(s.id).describeFailures()
}

// valuesOf returns the figures of all runs of s that the row compares.
func (r row) valuesOf(o *workloadResult, s subject) []float64 {
	m := r.metric
	m.name = cmp.Or(s.figure, m.name)
	return m.valuesOf(o.seriesOf(s.id))
}

// isBetter reports whether a is a better value than b.
func (m metric) isBetter(a, b float64) bool {
	if m.higherIsBetter {
		return a > b
	}
	return a < b
}

// describeFailures describes the failed runs and the missing messages of s, or returns "" if there
// are none.
func (s *series) describeFailures() (text string) {
	if n := len(s.Errors); n > 0 {
		text = fmt.Sprintf(" (%d of %d runs failed: %s)", n, len(s.Runs), s.Errors[0])
	}
	return text + s.describeLosses()
}

// describeLosses describes the messages of s that did not arrive once and in order, or returns "".
func (s *series) describeLosses() (text string) {
	for _, t := range []struct{ tally, what string }{{"tally.", "received"}, {"read_back.", "read back"}} {
		for _, fault := range []struct{ name, what string }{
			{"lost", "lost"}, {"doubled", "duplicated"}, {"out_of_order", "reordered"}, {"closed", "connections closed"},
		} {
			if n := sum(s.values(t.tally + fault.name)); n > 0 {
				received := generated.Number(sum(s.values(t.tally+"received")), 0)
				text += fmt.Sprintf(" (%s %s, %s messages %s)", generated.Number(n, 0), fault.what, received, t.what)
			}
		}
	}
	return text
}

// valuesOf returns the figures of all runs of s in the unit of m.
func (m metric) valuesOf(s *series) []float64 {
	values := s.values(m.name)
	for i := range values {
		values[i] /= m.divisor
	}
	return values
}

// formatRange formats values as "median (min–max)", or as one number if they do not differ.
func formatRange(values []float64, digits int) string {
	if len(values) == 0 {
		return "–"
	}
	middle := generated.Number(generated.Median(values), digits)
	least, greatest := generated.Number(slices.Min(values), digits), generated.Number(slices.Max(values), digits)
	if least == greatest {
		return middle
	}
	return fmt.Sprintf("%s (%s–%s)", middle, least, greatest)
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}
