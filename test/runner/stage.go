package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"gopush/internal/testkit/testenv"
)

// stage is one command of the checks. The flags of the runner explain its last fields.
type stage struct {
	name    string
	command []string
	out     io.Writer

	packageSet, within       string
	resultsFile, detailsFile string
}

// run runs the command, prints its report, and writes the stage's files.
func (s *stage) run() (err error) {
	r, result := newReport(s.out), stageResult{Name: s.name, Began: time.Now()}
	if s.packageSet == "" {
		result.Used, err = execute(r, s.withFlags())
	} else {
		result.Used, result.Failed, err = s.testPackages(r)
	}

	err = errors.Join(err, s.summarize(r))
	if len(r.leftOut) > 0 {
		fmt.Fprintln(s.out, hint())
	}
	fmt.Fprintf(s.out, "The stage %q took %v.\n", s.name, result.Used)
	if s.resultsFile != "" {
		err = errors.Join(err, recordStage(s.resultsFile, result))
	}

	if err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	if r.passed > 0 {
		fmt.Fprintf(s.out, "PASS: %d passed, 0 failed\n", r.passed)
	}
	return nil
}

// summarize prints the summary of the tests. It prints nothing if the command has tested no
// package.
func (s *stage) summarize(r *report) (err error) {
	if len(r.times.packages) == 0 {
		return nil
	}
	if s.detailsFile == "" {
		r.printLists(s.out)
	}
	r.printTotals()
	if s.detailsFile != "" {
		var lists bytes.Buffer
		r.printLists(&lists)
		err = os.WriteFile(s.detailsFile, lists.Bytes(), 0o644)
		fmt.Fprintf(s.out, "The file %s has their names, and the slowest tests.\n", s.detailsFile)
	}
	return err
}

// testPackages runs the command of the stage with the stage's packages. It also returns the
// packages that have not passed, including those that have no result.
func (s *stage) testPackages(r *report) (used usage, failed folders, err error) {
	all, err := listPackages(s.command[0], strings.Fields(cmp.Or(s.within, "./..."))...)
	if err != nil {
		return usage{}, nil, err
	}
	selected, err := all.selectSet(s.packageSet)
	if err != nil {
		return usage{}, nil, err
	}
	fmt.Fprintf(s.out, "The stage %q compiles and tests %d of %d packages.\n", s.name, len(selected), len(all))
	if len(selected) == 0 {
		return usage{}, nil, nil
	}

	var listed []test
	var flags []string
	switch s.packageSet {
	case quickSet:
		r.deferred = all.without(selected)
	case ciSet:
		listed = testsOf(ciList)
		flags = []string{"-run", patternOf(listed)}
	case serversSet:
		flags = []string{"-skip", patternOf(testsOf(crowdList))}
	case crowdsSet:
		listed = testsOf(crowdList)
		flags = []string{"-run", patternOf(listed)}
	}

	stop := r.showProgress(len(selected))
	used, err = execute(r, slices.Concat(s.withFlags(flags...), selected.arguments()))
	stop()
	if err == nil {
		return used, nil, r.checkHasRun(listed)
	}
	hasPassed := func(folder string) bool { return r.hasPassed[test{Package: modulePrefix + folder}] }
	return used, slices.DeleteFunc(selected, hasPassed), err
}

// hint says how to run the tests that a stage has left out.
func hint() string {
	if os.Getenv(testenv.Variable) != testenv.Quick {
		return `"make check-release" runs the repetitions.`
	}
	return `"make test-all" runs the tests that were left out, and "make check-release" also runs the repetitions.`
}

// withFlags returns the command of the stage. If that is "go test", it has the given flags, and
// makes each test binary print its processor time.
func (s *stage) withFlags(flags ...string) []string {
	if len(s.command) < 2 || s.command[1] != "test" {
		return s.command
	}
	if self, err := os.Executable(); err == nil {
		flags = append(flags, "-exec", fmt.Sprintf("'%s' -%s", self, wrapperFlag))
	}
	return slices.Concat(s.command[:2], flags, s.command[2:])
}

// execute runs a command and passes its output to r.
func execute(r *report, argv []string) (usage, error) {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return usage{}, err
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return usage{}, err
	}
	err = errors.Join(r.read(events), cmd.Wait())
	return usage{time.Since(began), processorTime(cmd)}, err
}
