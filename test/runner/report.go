package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/internal/testkit/testenv"
)

// test identifies a test. Its name is empty for the package as a whole.
type test struct{ Package, Name string }

func (t test) String() string { return t.Package + " " + t.Name }

// modulePrefix precedes the folder of a package in its import path.
const modulePrefix = "gopush/"

func (t test) folder() string { return strings.TrimPrefix(t.Package, modulePrefix) }

// event is a line of "go test -json". See "go doc test2json".
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // in seconds
}

// report prints the results of tests as they arrive, and collects them for a summary.
type report struct {
	mu sync.Mutex // guards all fields while showProgress runs

	w         io.Writer
	running   map[string]bool   // the packages whose tests are running
	output    map[test][]string // output of the tests that are still running
	passed    int
	hasPassed map[test]bool // by test and by package
	failed    []test
	leftOut   map[string][]test // the tests that were left out of this run, by reason
	skipped   map[string][]test // the skipped tests, by reason
	deferred  folders           // the packages that the quick run does not compile
	times     times
}

func newReport(w io.Writer) *report {
	return &report{
		w: w, output: map[test][]string{}, leftOut: map[string][]test{}, skipped: map[string][]test{},
		running: map[string]bool{}, hasPassed: map[test]bool{},
		times: times{map[string]usage{}, map[test]time.Duration{}},
	}
}

// read handles events until the stream ends. It prints lines that are not events unchanged.
func (r *report) read(events io.Reader) error {
	lines := bufio.NewReader(events)
	for {
		line, err := lines.ReadBytes('\n')
		r.handleLine(line)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (r *report) handleLine(line []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var e event
	if json.Unmarshal(line, &e) == nil {
		r.handle(e)
	} else {
		fmt.Fprintf(r.w, "%s", line)
	}
}

func (r *report) handle(e event) {
	t := test{e.Package, e.Test}
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.w, e.Output)
	case "start":
		r.running[e.Package] = true
	case "run", "cont":
		// A test that hangs is reported even if it has printed nothing.
		if _, ok := r.output[t]; !ok {
			r.output[t] = nil
		}
	case "pause":
		if len(r.output[t]) == 0 {
			delete(r.output, t)
		}
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") && !r.times.recordProcessorTime(e.Package, e.Output) {
			r.output[t] = append(r.output[t], e.Output)
		}
	case "pass", "fail", "skip":
		r.times.record(t, e.Elapsed)
		r.hasPassed[t] = e.Action == "pass"
		if t.Name == "" {
			r.endPackage(t, e.Action)
		} else {
			r.endTest(t, e.Action)
		}
		delete(r.output, t)
	}
}

func (r *report) endTest(t test, result string) {
	switch result {
	case "pass":
		r.passed++
		r.keepLateOutput(t)
	case "fail":
		r.fail(t)
	case "skip":
		reason := skipReason(r.output[t])
		if reason, ok := strings.CutPrefix(reason, testenv.LeftOut); ok {
			r.leftOut[reason] = append(r.leftOut[reason], t)
			return
		}
		r.skipped[reason] = append(r.skipped[reason], t)
	}
}

// keepLateOutput adds the lines that follow the "--- PASS" line of t to its package's output. They
// come from other tests or from the runtime, such as the stacks that a killed process prints.
func (r *report) keepLateOutput(t test) {
	output, pkg := r.output[t], test{Package: t.Package}
	if i := slices.IndexFunc(output, func(line string) bool { return strings.HasPrefix(line, "--- PASS: ") }); i >= 0 {
		r.output[pkg] = append(r.output[pkg], output[i+1:]...)
	}
}

func (r *report) endPackage(pkg test, result string) {
	delete(r.running, pkg.Package)
	output := r.output[pkg]
	if result == "pass" && len(output) > 0 {
		fmt.Fprint(r.w, output[len(output)-1]) // This is the line that begins with "ok".
	}
	if result != "fail" {
		return
	}
	// After a panic or a timeout, the cause is in the output of a test that never ended.
	for _, t := range slices.SortedFunc(maps.Keys(r.output), compareTests) {
		if t.Package == pkg.Package && t != pkg {
			r.fail(t)
		}
	}
	fmt.Fprint(r.w, strings.Join(output, ""))
	if !slices.ContainsFunc(r.failed, func(t test) bool { return t.Package == pkg.Package }) {
		r.failed = append(r.failed, pkg)
	}
}

// fail prints the output of a failed test below its "--- FAIL" line, as a plain "go test" does.
func (r *report) fail(t test) {
	r.failed = append(r.failed, t)
	output := r.output[t]
	heading := fmt.Sprintf("--- FAIL: %s (did not end)\n", t.Name)
	if i := slices.IndexFunc(output, func(line string) bool { return strings.HasPrefix(line, "--- FAIL: "+t.Name+" ") }); i >= 0 {
		heading = output[i]
		output = slices.Delete(output, i, i+1)
	}
	fmt.Fprint(r.w, heading, strings.Join(output, ""))
}

var logLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.+)`)

// skipReason returns the last message that a skipped test logged.
func skipReason(output []string) string {
	for _, line := range slices.Backward(output) {
		if m := logLine.FindStringSubmatch(line); m != nil {
			return m[1]
		}
	}
	return "no reason was given"
}

func compareTests(a, b test) int {
	return cmp.Or(cmp.Compare(a.Package, b.Package), cmp.Compare(a.Name, b.Name))
}
