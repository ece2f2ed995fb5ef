package generated

import (
	"fmt"
	"slices"
	"strings"
)

// Median returns the median of values, which must not be empty.
func Median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	n := len(sorted)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// Number formats v with the given number of decimal places and with thousands separators.
func Number(v float64, digits int) string {
	whole, rest, _ := strings.Cut(fmt.Sprintf("%.*f", digits, v), ".")
	for i := len(whole) - 3; i > 0 && whole[i-1] != '-'; i -= 3 {
		whole = whole[:i] + "," + whole[i:]
	}
	if rest != "" {
		return whole + "." + rest
	}
	return whole
}

// Table returns a Markdown table. The first of the rows has the titles of the columns.
func Table(rows [][]string) string {
	rule := slices.Repeat([]string{"---"}, len(rows[0]))

	var table strings.Builder
	for _, cells := range slices.Concat(rows[:1], [][]string{rule}, rows[1:]) {
		fmt.Fprintf(&table, "| %s |\n", strings.Join(cells, " | "))
	}
	return table.String()
}
