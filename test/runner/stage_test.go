package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
)

// fakeGo returns a command that stands in for "go test -json". Its first run prints the first text,
// and its later runs print the second one.
func fakeGo(t *testing.T, first, later string) []string {
	t.Helper()
	dir := t.TempDir()
	t.Chdir(dir) // The shell reads the script from the file that its first argument names.
	script := fmt.Sprintf("if mkdir used 2>/dev/null; then echo '%s'; else echo '%s'; fi", first, later)
	if err := os.WriteFile("test", []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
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

func TestLimitAppliesToTheTimeOfATestThatRunsAlone(t *testing.T) {
	s := stage{command: fakeGo(t, passed("TestA", 30), passed("TestA", 2)), limit: 10 * time.Second, out: io.Discard}
	if err := s.run(); err != nil {
		t.Errorf("a test that is slow only beside others: %v, want no error", err)
	}
	s.command = fakeGo(t, passed("TestA", 30), passed("TestA", 11))
	if err := s.run(); err == nil || !strings.Contains(err.Error(), "a TestA takes 11s alone") {
		t.Errorf("a test that is slow alone: %v, want an error that names it", err)
	}
}

func TestStageFailsIfALeftOutTestDoesNotRun(t *testing.T) {
	s := stage{command: fakeGo(t, passed("TestA/port_1", 0), passed("TestA/port_2", 0)), onlyFile: "only", out: io.Discard}
	if err := writeJSON(s.onlyFile, []test{{"a", "TestA/port_1"}, {"another package", "TestB"}}); err != nil {
		t.Fatal(err)
	}
	if err := s.run(); err != nil {
		t.Errorf("the test has run, and the stage fails with %v", err)
	}
	if err := s.run(); err == nil || !strings.Contains(err.Error(), "TestA/port_1") {
		t.Errorf("the test has not run, and the stage ends with %v, want an error that names it", err)
	}
}

func TestHintNamesWhatRunsTheRemainingTests(t *testing.T) {
	const leftOut = `{"Action":"output","Package":"a","Test":"TestA","Output":" a_test.go:1: left out: slow"}
{"Action":"skip","Package":"a","Test":"TestA"}`
	for _, c := range []struct{ mode, leftOutFile, want string }{
		{testenv.Quick, "", `"make test-all" runs`},
		{testenv.Quick, "left-out", "The next stages run"},
		{testenv.All, "", `"make check-release" runs`},
	} {
		t.Setenv(testenv.Variable, c.mode)
		var out strings.Builder
		s := stage{command: fakeGo(t, leftOut, ""), leftOutFile: c.leftOutFile, out: &out}
		if err := s.run(); err != nil || !strings.HasPrefix(out.String(), c.want) {
			t.Errorf("%+v: run = %v, and prints\n%s", c, err, &out)
		}
	}
}

func TestFailedStageReportsAllStagesAndCountsOverlapsOnce(t *testing.T) {
	file, began := filepath.Join(t.TempDir(), "times"), time.Now()
	for i, name := range []string{"website", "go vet"} {
		if err := recordStage(file, stageTime{name, began.Add(-time.Duration(i) * time.Second), usage{Elapsed: time.Hour}}); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	s := stage{name: "broken", command: []string{"sh", "-c", "exit 1"}, timesFile: file, out: &out}
	err := s.run()
	if !regexp.MustCompile(`go vet\n.*website\n.*broken\n +3601.0s .*total\n$`).MatchString(out.String()) {
		t.Errorf("run = %v, and prints\n%s\nwant three stages that took 3601 s in all", err, &out)
	}
}

func TestTimesOfAllStagesAreReported(t *testing.T) {
	file := filepath.Join(t.TempDir(), "times")
	for _, name := range []string{"lint", "race detector"} {
		s := stage{name: name, command: []string{"sh", "-c", ":"}, timesFile: file, out: io.Discard}
		if err := s.run(); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	err := printStages(&out, file)
	if !regexp.MustCompile(`\ds  lint\n.*\ds  race detector\n.*\ds  total\n$`).MatchString(out.String()) {
		t.Errorf("printStages = %v, and prints\n%s\nwant both stages and their sum", err, &out)
	}
}
