package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"gopush/internal/testkit/testenv"
)

// fakeGo returns a command that stands in for "go test -json", and prints the given events.
func fakeGo(t *testing.T, events string) []string {
	t.Helper()
	t.Chdir(t.TempDir()) // The shell reads the script from the file that its first argument names.
	writeFile(t, "test", "echo '"+events+"'")
	return []string{"sh", "test"}
}

// passed returns the events of a package in which one test passes after the given time.
func passed(name string, seconds int) string {
	return fmt.Sprintf(`{"Action":"pass","Package":"a","Test":%q,"Elapsed":%d}`+"\n"+`{"Action":"pass","Package":"a"}`, name, seconds)
}

func TestStageFailsIfItsCommandFails(t *testing.T) {
	s := stage{name: "broken", command: []string{"go", "no-such-command"}, out: io.Discard}
	if err := s.run(); err == nil {
		t.Error("run returned no error for a command that failed")
	}
}

func TestStageFailsIfAListedTestDoesNotRun(t *testing.T) {
	const pkg = `"Package":"gopush/test/contract"}` + "\n"
	for event, wantError := range map[string]bool{
		`{"Action":"pass","Test":"TestContract",`: false,
		`{"Action":"skip","Test":"TestContract",`: true,
		`{"Action":"pass","Test":"TestRenamed",`:  true,
	} {
		s := stage{command: fakeGo(t, event+pkg+`{"Action":"pass",`+pkg), packageSet: ciSet, out: io.Discard}
		writeFile(t, "list", "echo ./test/contract")
		if err := s.run(); strings.Contains(fmt.Sprint(err), "TestContract") != wantError {
			t.Errorf("after %s, run = %v; want an error that names the test: %t", event, err, wantError)
		}
	}
}

func TestCrowdsRunOnlyInTheirOwnStage(t *testing.T) {
	pattern := patternOf(testsOf(crowdList))
	for set, flag := range map[string]string{serversSet: "-skip", crowdsSet: "-run"} {
		s := stage{command: fakeGo(t, ""), packageSet: set, out: io.Discard}
		writeFile(t, "list", "echo ./test/limits")
		writeFile(t, "test", `echo "$@" >arguments`)

		if err := s.run(); err != nil {
			t.Fatal(err)
		}

		got, err := os.ReadFile("arguments")
		if want := flag + " " + pattern; !strings.Contains(string(got), want) {
			t.Errorf("the stage %s passes %s (%v), want %s", set, got, err, want)
		}
	}
}

func TestPatternMatchesOnlyTheListedSubtests(t *testing.T) {
	got := patternOf([]test{{"a", "TestStores/redis"}, {"a", "TestLong"}})
	if want := "^TestLong$|^TestStores$/^redis$"; got != want {
		t.Errorf("the pattern is %q, want %q", got, want)
	}
}

func TestPackagesWithoutAResultCountAsFailed(t *testing.T) {
	s := stage{command: fakeGo(t, ""), packageSet: "all", resultsFile: "results", out: io.Discard}
	writeFile(t, "list", "echo ./a ./b ./c")
	writeFile(t, "test", `echo '{"Action":"pass","Package":"gopush/a"}'; echo '{"Action":"fail","Package":"gopush/b"}'; exit 1`)
	if err := s.run(); err == nil {
		t.Error("run returned no error")
	}
	stages, err := readStages(s.resultsFile)
	if err != nil || fmt.Sprint(stages[0].Failed) != "[b c]" {
		t.Errorf("the results are %v, %v; want the failed packages b and c", stages, err)
	}
}

func TestHintNamesWhatRunsTheRemainingTests(t *testing.T) {
	const leftOut = `{"Action":"output","Package":"a","Test":"TestA","Output":" a_test.go:1: left out: slow"}
{"Action":"skip","Package":"a","Test":"TestA"}`
	for _, c := range []struct{ mode, want string }{
		{testenv.Quick, `"make test-all" runs`},
		{testenv.All, `"make check-release" runs`},
	} {
		t.Setenv(testenv.Variable, c.mode)
		var out strings.Builder
		s := stage{command: fakeGo(t, leftOut), out: &out}
		if err := s.run(); err != nil || !strings.HasPrefix(out.String(), c.want) {
			t.Errorf("%+v: run = %v, and prints\n%s", c, err, &out)
		}
	}
}

func TestPassingStageEndsWithTenLinesAndItsVerdict(t *testing.T) {
	var events strings.Builder
	reasons := []string{"left out: slow", "left out: repetition", "does not apply"}
	for i := range 20 {
		reasons = append(reasons, fmt.Sprint("left out: needs program ", i))
	}
	for i, reason := range reasons {
		fmt.Fprintf(&events, `{"Action":"output","Package":"a","Test":"Test%d","Output":" a_test.go:1: %s"}`+"\n", i, reason)
		fmt.Fprintf(&events, `{"Action":"skip","Package":"a","Test":"Test%d"}`+"\n", i)
	}
	var out strings.Builder
	s := stage{command: fakeGo(t, events.String()+passed("TestA", 3)), packageSet: quickSet, detailsFile: "details", out: &out}
	writeFile(t, "list", "echo ./a ./test/browser") // This script stands in for "go list".
	if err := s.run(); err != nil {
		t.Fatal(err)
	}
	_, summary, _ := strings.Cut(out.String(), "1 of 2 packages.\n")
	want := regexp.MustCompile(`(?s) 1 slow.* 20 tests that need.* 1 packages.*\nPASS: 1 passed, 0 failed\n$`)
	if strings.Count(summary, "\n") > 10 || !want.MatchString(summary) {
		t.Errorf("the stage prints\n%s\nwant at most ten lines that match %s", &out, want)
	}
	details, err := os.ReadFile(s.detailsFile)
	if !regexp.MustCompile(`(?s)needs program 19.*test/browser.*Slowest tests`).Match(details) {
		t.Errorf("the file has no complete lists (%v):\n%s", err, details)
	}
}
