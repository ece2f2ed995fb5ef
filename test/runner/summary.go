package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

const lineWidth = 120

// summarize prints the tests that were skipped or left out, the slowest ones, the failed ones, and
// the totals. It prints nothing if the command has tested no package.
func (r *report) summarize() {
	if len(r.times.packages) == 0 {
		return
	}
	skipped := r.printGroups("Skipped", r.skipped)
	leftOut := r.printGroups("Left out", r.leftOut)
	r.times.print(r.w)
	if len(r.failed) > 0 {
		fmt.Fprintln(r.w, "\nFailed:")
		r.printTests(r.failed)
	}
	fmt.Fprintf(r.w, "\nTests and subtests: %d passed, %d failed, %d skipped, %d left out.\n", r.passed, len(r.failed), skipped, leftOut)
}

// printGroups prints tests by reason and returns their number.
func (r *report) printGroups(title string, byReason map[string][]test) (count int) {
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		fmt.Fprintf(r.w, "\n%s (%s):\n", title, reason)
		r.printTests(byReason[reason])
		count += len(byReason[reason])
	}
	return count
}

// printTests prints a paragraph of test names for each package.
func (r *report) printTests(tests []test) {
	byPackage := map[string][]string{}
	for _, t := range tests {
		byPackage[t.Package] = append(byPackage[t.Package], t.Name)
	}
	for _, pkg := range slices.Sorted(maps.Keys(byPackage)) {
		printWrapped(r.w, "  "+pkg+":", collapseSubtests(byPackage[pkg]))
	}
}

// printWrapped prints a heading and names as a paragraph.
func printWrapped(w io.Writer, heading string, names []string) {
	line := heading
	for _, name := range names {
		if len(line)+1+len(name) > lineWidth {
			fmt.Fprintln(w, line)
			line = "   "
		}
		line += " " + name
	}
	fmt.Fprintln(w, line)
}

// collapseSubtests sorts test names, and replaces many subtests of one test by their number.
func collapseSubtests(names []string) (collapsed []string) {
	byTop := map[string][]string{}
	for _, name := range names {
		top, _, _ := strings.Cut(name, "/")
		byTop[top] = append(byTop[top], name)
	}
	for top, group := range byTop {
		if len(group) > 3 {
			group = []string{fmt.Sprintf("%s/(%d subtests)", top, len(group))}
		}
		collapsed = append(collapsed, group...)
	}
	slices.Sort(collapsed)
	return collapsed
}
