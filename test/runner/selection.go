package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// leftOutTests returns the tests and subtests that were left out, in order.
func (r *report) leftOutTests() []test {
	all := slices.Concat(slices.Collect(maps.Values(r.leftOut))...)
	slices.SortFunc(all, compareTests)
	return all
}

// patternOf returns a pattern for "go test -run" that matches the given tests. Of a subtest, it
// matches the parents but not the siblings.
func patternOf(tests []test) string {
	var alternatives []string
	for _, t := range tests {
		alternatives = append(alternatives, "^"+strings.ReplaceAll(regexp.QuoteMeta(t.Name), "/", "$/^")+"$")
	}
	if len(alternatives) == 0 {
		return "^$"
	}
	slices.Sort(alternatives)
	return strings.Join(slices.Compact(alternatives), "|")
}

// checkHasRun returns an error for each of the given tests that has no result, although its package
// has one. That happens to a subtest whose name changes from run to run.
func (r *report) checkHasRun(tests []test) (err error) {
	for _, t := range tests {
		_, hasPackageRun := r.times.packages[t.Package]
		if _, hasRun := r.times.tests[t]; hasPackageRun && !hasRun {
			err = errors.Join(err, fmt.Errorf("%v was left out earlier, and no test has that name now", t))
		}
	}
	return err
}

func readJSON(file string, value any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, value)
}

func writeJSON(file string, value any) error {
	text, err := json.MarshalIndent(value, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o644)
}
