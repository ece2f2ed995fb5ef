package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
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

// firstOfEachTest keeps only the first entry of each top-level test, so that the subtests of one
// test cannot fill a list.
func firstOfEachTest(tests []test) (first []test) {
	seen := map[test]bool{}
	for _, t := range tests {
		name, _, _ := strings.Cut(t.Name, "/")
		if top := (test{t.Package, name}); !seen[top] {
			seen[top] = true
			first = append(first, t)
		}
	}
	return first
}

// print prints the slowest packages and tests.
func (ts *times) print(w io.Writer) {
	if slow := firstOfEachTest(ts.testsSlowerThan(time.Second)); len(slow) > 0 {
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

// stageResult is a line in the file of the flag -results.
type stageResult struct {
	Name   string
	Began  time.Time
	Used   usage
	Failed folders // the packages that have not passed
}

// recordStage appends a stage to the file, which need not exist. Several runners may do so at once.
func recordStage(file string, s stageResult) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(s), f.Close())
}

// readStages returns the stages that recordStage has written to the file.
func readStages(file string) (stages []stageResult, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		var s stageResult
		if err := json.Unmarshal([]byte(line), &s); err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		stages = append(stages, s)
	}
	return stages, nil
}

// printStages prints the times of the stages, and their total. Stages may overlap, so the total
// elapsed time runs from the first beginning to the last end.
func printStages(w io.Writer, stages []stageResult) {
	slices.SortFunc(stages, func(a, b stageResult) int { return a.Began.Compare(b.Began) })
	var total usage
	printHeading(w, "Stages")
	for _, s := range stages {
		printRow(w, s.Name, s.Used)
		total.Elapsed = max(total.Elapsed, s.Began.Sub(stages[0].Began)+s.Used.Elapsed)
		total.Processor += s.Used.Processor
	}
	printRow(w, "total", total)
}

func printHeading(w io.Writer, title string) {
	fmt.Fprintf(w, "\n%s:\n%9s %9s\n", title, "elapsed", "processor")
}

func printRow(w io.Writer, name string, u usage) {
	fmt.Fprintf(w, "%8.1fs %8.1fs  %s\n", u.Elapsed.Seconds(), u.Processor.Seconds(), name)
}
