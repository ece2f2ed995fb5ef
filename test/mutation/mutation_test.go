//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

func TestEachConditionGetsASwitch(t *testing.T) {
	const source = `package p
func f() {
	if a && (b || !c) {}
	if err != nil {}
	switch { case d: }
	switch e { case 1: }
	const g = h && i
}
`
	const want = `package p; import "gopush/test/mutation/mutant"
func f() {
	if mutant.Value(7, true, a) && (mutant.Value(8, false, b) || mutant.Value(9, false, !c)) {}
	if err != nil {}
	switch { case mutant.Value(10, false, d): }
	switch e { case 1: }
	const g = h && i
}
`
	got, found, err := addSwitches("p.go", []byte(source), 7)
	if err != nil || string(got) != want || len(found) != 4 {
		t.Errorf("addSwitches finds %v, %v, and returns\n%s\nwant\n%s", found, err, got, want)
	}
}

func TestOnlyARepeatedFailureWithoutOneConditionCounts(t *testing.T) {
	all := []condition{{number: 0}, {number: 1}}
	whole, part := test{name: "Test"}, test{name: "Test/part"}
	runs, busyRuns := 0, 0
	for name, tt := range map[string]struct {
		fails func(t test, removed []condition) bool
		want  []condition
	}{
		"needs the first":    {func(_ test, r []condition) bool { return slices.Contains(r, all[0]) }, all[1:]},
		"crash of a sibling": {func(t test, r []condition) bool { return t == whole && slices.Contains(r, all[1]) }, all[:1]},
		"needs one of both":  {func(_ test, r []condition) bool { return len(r) == 2 }, all},
		"always fails":       {func(test, []condition) bool { return true }, all},
		"fails by chance":    {func(test, []condition) bool { runs++; return runs%2 == 1 }, all},
		"fails under load":   {func(test, []condition) bool { busyRuns++; return busyRuns != 2 }, all},
	} {
		d := &draw{conditions: all, jobs: 1, out: io.Discard, foundBy: map[condition]test{}, isReached: map[condition]bool{}}
		d.run = func(_ context.Context, t test, removed []condition) (outcome, error) {
			if tt.fails(t, removed) {
				return outcome{&part, all}, nil
			}
			return outcome{nil, all}, nil
		}

		err := d.try(t.Context(), whole)
		if got := d.survivors(all); err != nil || !slices.Equal(got, tt.want) {
			t.Errorf("%s: the survivors are %#v, %v, want %#v", name, got, err, tt.want)
		}
	}
}

func TestOnlySuitesThatCanReachAConditionRun(t *testing.T) {
	imports := func(folders ...string) (paths []string) {
		for _, folder := range folders {
			paths = append(paths, modulePrefix+folder)
		}
		return paths
	}
	m := module{
		nodePackage:     {Imports: imports("importer", "unrelated")},
		"importer":      {Imports: imports("subject"), TestImports: []string{"testing"}},
		"subject":       {TestImports: []string{"testing"}},
		"unrelated":     {TestImports: []string{"testing"}},
		"test/nodes":    {XTestImports: imports("internal/testkit")},
		"test/proof/in": {TestImports: imports("internal/testkit")},
	}
	c := condition{place: "subject/file.go:1:1"}

	suites := planSuites(m, "# A comment\n\nsubject TestStore\nunrelated TestStore\n", []condition{c})
	got := fmt.Sprint(slices.DeleteFunc(suites, func(s suite) bool { return !s.canReach(c) }))
	if want := "[subject test/nodes importer subject (slow)]"; got != want {
		t.Errorf("the suites are %s, want %s", got, want)
	}
}

func TestElementWithoutAllItsConditionsIsStillJavaScript(t *testing.T) {
	node := testenv.Program(t, "node")
	testenv.File(t, "the dependencies of tools/js", "../../tools/js/node_modules/typescript")
	t.Chdir("../..")
	all, err := findElementConditions(t.Context())
	if err != nil || len(all) < 100 {
		t.Fatalf("the element has %d conditions, %v", len(all), err)
	}
	mirror := t.TempDir()
	if err := writeMirror(mirror, all); err != nil {
		t.Fatal(err)
	}

	checked := map[string]bool{}
	for _, c := range all {
		name, _, _ := strings.Cut(c.place, ":")
		if checked[name] {
			continue
		}
		checked[name] = true
		changed, _ := os.ReadFile(filepath.Join(mirror, name))
		if original, err := os.ReadFile(name); err != nil || len(changed) <= len(original) {
			t.Errorf("%s is unchanged in the mirror, %v", name, err)
		}
		if out, err := exec.Command(node, "--check", filepath.Join(mirror, name)).CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}
