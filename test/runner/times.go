package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"
)

// The summary lists this many packages and tests.
const (
	slowestPackages = 10
	slowestTests    = 15
)

// usage is the time that a stage or a package has taken.
type usage struct{ Elapsed, Processor time.Duration }

func (u usage) String() string {
	return fmt.Sprintf("%v, with %v of processor time", u.Elapsed.Round(time.Second), u.Processor.Round(time.Second))
}

// times holds the times of the packages and tests that have ended.
type times struct {
	packages map[string]usage
	// tests has the times that "go test" reports, which do not include parallel subtests.
	tests map[test]time.Duration
}

// record notes the time of a test or a package from the event that ends it.
func (ts *times) record(t test, seconds float64) {
	elapsed := time.Duration(seconds * float64(time.Second))
	if t.Name != "" {
		ts.tests[t] = elapsed
		return
	}
	ts.packages[t.Package] = usage{elapsed, ts.packages[t.Package].Processor}
}

// recordProcessorTime notes the time in a line of the wrapper, and reports whether line is one.
func (ts *times) recordProcessorTime(pkg, line string) bool {
	text, ok := strings.CutPrefix(line, processorTimePrefix)
	if ok {
		used, _ := time.ParseDuration(strings.TrimSpace(text)) // The wrapper prints a valid duration.
		ts.packages[pkg] = usage{Processor: used}
	}
	return ok
}

// testsSlowerThan returns the tests and subtests that have taken longer than limit, slowest first.
func (ts *times) testsSlowerThan(limit time.Duration) (slow []test) {
	for t, elapsed := range ts.tests {
		if elapsed > limit {
			slow = append(slow, t)
		}
	}
	slices.SortFunc(slow, func(a, b test) int { return cmp.Or(cmp.Compare(ts.tests[b], ts.tests[a]), compareTests(a, b)) })
	return slow
}

// print prints the slowest packages and tests.
func (ts *times) print(w io.Writer) {
	if slow := ts.testsSlowerThan(time.Second); len(slow) > 0 {
		fmt.Fprintln(w, "\nSlowest tests:")
		for _, t := range slow[:min(len(slow), slowestTests)] {
			fmt.Fprintf(w, "%8.1fs  %v\n", ts.tests[t].Seconds(), t)
		}
	}
	packages := slices.SortedFunc(maps.Keys(ts.packages), func(a, b string) int {
		return cmp.Or(cmp.Compare(ts.packages[b].Elapsed, ts.packages[a].Elapsed), cmp.Compare(a, b))
	})
	printHeading(w, "Slowest packages")
	for _, pkg := range packages[:min(len(packages), slowestPackages)] {
		printRow(w, pkg, ts.packages[pkg])
	}
}

// stageTime is an entry in the file of the flag -times.
type stageTime struct {
	Name string
	Used usage
}

// recordStage adds a stage to the file, which need not exist.
func recordStage(file string, s stageTime) error {
	var stages []stageTime
	if err := readJSON(file, &stages); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return writeJSON(file, append(stages, s))
}

// printStages prints the times in the file, and their sum.
func printStages(w io.Writer, file string) error {
	var stages []stageTime
	if err := readJSON(file, &stages); err != nil {
		return err
	}
	var total usage
	printHeading(w, "Stages")
	for _, s := range stages {
		printRow(w, s.Name, s.Used)
		total = usage{total.Elapsed + s.Used.Elapsed, total.Processor + s.Used.Processor}
	}
	printRow(w, "total", total)
	return nil
}

func printHeading(w io.Writer, title string) {
	fmt.Fprintf(w, "\n%s:\n%9s %9s\n", title, "elapsed", "processor")
}

func printRow(w io.Writer, name string, u usage) {
	fmt.Fprintf(w, "%8.1fs %8.1fs  %s\n", u.Elapsed.Seconds(), u.Processor.Seconds(), name)
}
