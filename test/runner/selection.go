package main

import (
	_ "embed"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	//go:embed ci.txt
	ciList string
	//go:embed crowds.txt
	crowdList string
)

// testsOf returns the tests and subtests of a list such as ci.txt, in order.
func testsOf(list string) (tests []test) {
	for line := range strings.Lines(list) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		for _, name := range fields[1:] {
			tests = append(tests, test{modulePrefix + fields[0], name})
		}
	}
	return tests
}

// foldersOf returns the packages of the given tests, in order and without duplicates.
func foldersOf(tests []test) (all folders) {
	for _, t := range tests {
		if !slices.Contains(all, t.folder()) {
			all = append(all, t.folder())
		}
	}
	return all
}

// patternOf returns a pattern for -run or -skip that matches the given tests. Of a subtest, it
// matches the parents but not the siblings.
func patternOf(tests []test) string {
	var alternatives []string
	for _, t := range tests {
		alternatives = append(alternatives, "^"+strings.ReplaceAll(regexp.QuoteMeta(t.Name), "/", "$/^")+"$")
	}
	slices.Sort(alternatives)
	return strings.Join(slices.Compact(alternatives), "|")
}

// checkHasRun returns an error for each of the given tests that has not passed, although its
// package has. That happens if the test was renamed, or skips itself.
func (r *report) checkHasRun(tests []test) (err error) {
	for _, t := range tests {
		if r.hasPassed[test{Package: t.Package}] && !r.hasPassed[t] {
			err = errors.Join(err, fmt.Errorf("a list in test/runner names %v, which has not run", t))
		}
	}
	return err
}
