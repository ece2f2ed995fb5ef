// Package testenv is how a test declares that it needs more than Go, or that it is slow. It also
// reserves ports for the servers that tests start, and provides the seed of random tests.
//
// The environment variable TESTENV decides what happens to such a test:
//
//	quick    The test is left out, even if its dependency is installed. "make test" sets this.
//	all      The test runs, and fails if its dependency is missing. "make test-all" sets this.
//	release  As with all, but repetitions run too. "make check-release" sets this.
//	unset    As with quick. But with -run, -bench or -fuzz, the selected tests run if they can.
//
// A test that needs a [Feature] of the operating system is treated like this only where the feature
// is missing. Call t.Skip directly only if a test does not apply, for example to one of the stores.
package testenv

import (
	"cmp"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
)

// Variable is the environment variable that selects the tests. The other constants are its values.
// Its name has no GOPUSH_ prefix, because a node refuses such a variable unless it is a setting.
const (
	Variable = "TESTENV"
	Quick    = "quick"
	All      = "all"
	Release  = "release"
)

// leftOut begins the skip message of a test that a run leaves out. The reason follows it.
const leftOut = "left out: "

// Slow leaves the test out of the quick run. Use it for a test that takes more than about two
// seconds of processor time, or that waits for more than about five seconds.
func Slow(t testing.TB) {
	t.Helper()
	leaveOut(t, "slow")
}

// Repetition declares that the test only repeats another test, for example in a second browser or
// with an older release. Of the targets of make, only "check-release" runs it.
func Repetition(t testing.TB) {
	t.Helper()
	if !RunsRepetitions() {
		t.Skip(leftOut + "repetition")
	}
}

// RunsRepetitions reports whether this run includes the tests that call [Repetition].
func RunsRepetitions() bool {
	mode := selection()
	return mode != Quick && mode != All
}

// RepetitionWithRace declares that the test is a [Repetition] when it runs with the race detector.
// Use it for a test that the detector makes very slow, and that also runs without the detector.
func RepetitionWithRace(t testing.TB) {
	t.Helper()
	if Race {
		Repetition(t)
	}
}

// Need declares a dependency, such as "the git history". The function "check" returns an error if
// the dependency is missing. The quick run does not call it.
func Need(t testing.TB, what string, check func() error) {
	t.Helper()
	leaveOut(t, "needs "+what)
	err := check()
	if err == nil {
		return
	}
	if mode := selection(); mode == All || mode == Release {
		t.Fatalf("this test needs %s: %v", what, err)
	}
	t.Skipf("needs %s (\"make deps\" installs programs): %v", what, err)
}

// Program declares that the test runs a program, and returns its path. It searches PATH and then
// /usr/sbin, where Debian installs servers. Go, sh and the basic shell tools need no declaration.
func Program(t testing.TB, name string) (path string) {
	t.Helper()
	Need(t, filepath.Base(name), func() (err error) {
		path, err = exec.LookPath(name)
		if err == nil {
			return nil
		}
		path, _ = exec.LookPath(filepath.Join("/usr/sbin", name))
		if path != "" {
			return nil
		}
		return err
	})
	return path
}

// File declares that the test needs a file that belongs to the dependency what.
func File(t testing.TB, what, path string) {
	t.Helper()
	Need(t, what, func() error {
		_, err := os.Stat(path)
		return err
	})
}

// Root declares that the test must run as root.
func Root(t testing.TB) {
	t.Helper()
	Need(t, "root", func() error {
		if os.Geteuid() != 0 {
			return errors.New("the tests run as another user")
		}
		return nil
	})
}

// SelectsByName reports whether this run is a plain "go test" with -run, -bench or -fuzz, in which
// the selected tests run if they can. A TestMain may call it.
func SelectsByName() bool {
	if os.Getenv(Variable) != "" || testFlag("short").String() == "true" {
		return false
	}
	return slices.ContainsFunc([]string{"run", "bench", "fuzz"}, func(name string) bool {
		return testFlag(name).String() != ""
	})
}

// selection returns Quick, All or Release, or the empty string if tests run whenever they can.
func selection() string {
	if SelectsByName() {
		return ""
	}
	return cmp.Or(os.Getenv(Variable), Quick)
}

func leaveOut(t testing.TB, reason string) {
	t.Helper()
	if selection() == Quick {
		t.Skip(leftOut + reason)
	}
	DisableCache()
}

// DisableCache keeps the go command from caching the result of this package's tests. A test must
// call it if another program reads files of the repository for it, because the go command sees only
// the files that the test itself opens. [Need], [Slow] and the functions that build a program call
// it already. A TestMain may call it.
func DisableCache() { discardTestLog() }

// The go command caches a result only if the test binary leaves a log of the files that it has
// read. Before the tests begin, clearing the flag -test.testlogfile prevents that log. Later, the
// file must be removed.
var discardTestLog = sync.OnceFunc(func() {
	file := testFlag("testlogfile")
	_ = os.Remove(file.String()) // The file need not exist.
	_ = file.Set("")             // Setting a string cannot fail.
})

// testFlag returns the value of a flag of package testing.
func testFlag(name string) flag.Value {
	if !flag.Parsed() {
		flag.Parse()
	}
	return flag.Lookup("test." + name).Value
}
