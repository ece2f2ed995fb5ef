//go:build unix

package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"gopush/test/mutation/mutant"
)

// contractPackage has TestContract, whose subtests are so slow that each counts as a test.
const contractPackage = "test/contract"

// A test is a test function or one of its subtests.
type test struct {
	pkg, name string
	isSlow    bool // the test is not among the quick tests
}

func (t test) String() string { return t.pkg + " " + t.name }

// parent returns the test that has started the subtest t.
func (t test) parent() test { return test{t.pkg, path.Dir(t.name), t.isSlow} }

var listedName = regexp.MustCompile(`(?m)^(?:Test|Fuzz)\w+$|TestContract/\S+$`)

// listTests returns the tests of a compiled suite.
func (b *build) listTests(ctx context.Context, s suite) (all []test, err error) {
	names := s.names
	if hasPromises := s.isSlow && s.pkg == contractPackage; names == nil || hasPromises {
		args := []string{"-test.list=" + s.pattern}
		if hasPromises {
			args = []string{"-test.v", "-test.run=^TestContract$/./^$"}
		}
		out, err := b.command(ctx, test{pkg: s.pkg, isSlow: s.isSlow}, args...).Output()
		if err != nil {
			return nil, fmt.Errorf("list the tests of %s: %w", s.pkg, err)
		}
		names = listedName.FindAllString(string(out), -1)
	}

	for _, name := range names {
		all = append(all, test{s.pkg, name, s.isSlow})
	}
	return all, nil
}

// command returns a command that runs tests like t as CI does. The end of ctx also ends their
// nodes.
func (b *build) command(ctx context.Context, t test, args ...string) *exec.Cmd {
	selection := "quick"
	if t.isSlow {
		selection = "all"
	}

	cmd := exec.CommandContext(ctx, b.testsOf(t.pkg), args...)
	cmd.Dir = t.pkg
	cmd.Env = append(cmd.Environ(), "TESTENV="+selection, "TEST_BUILT_BINARY="+b.node(),
		"RAPID_SEED=1", "RAPID_CHECKS=25", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=0s")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// An outcome is the result of running a test.
type outcome struct {
	failed  *test       // the first subtest that has failed, or the test itself; nil if it has passed
	reached []condition // includes the conditions that were not removed
}

// run runs t without the given conditions, until its first failure.
func (b *build) run(ctx context.Context, t test, removed []condition) (o outcome, err error) {
	dir, err := os.MkdirTemp("", "mutation")
	if err != nil {
		return o, err
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o755); err != nil { // PostgreSQL runs as another user.
		return o, err
	}

	statesFile, states := filepath.Join(dir, "conditions"), make([]byte, len(b.conditions))
	for _, c := range removed {
		states[c.number] = mutant.Removed
	}
	if err := os.WriteFile(statesFile, states, 0o644); err != nil {
		return o, err
	}

	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.name), "/", "$/^") + "$"
	cmd := b.command(ctx, t, "-test.v=test2json", "-test.parallel=4", "-test.timeout="+t.timeout(), "-test.run="+pattern)
	cmd.Env = append(cmd.Env, "TMPDIR="+dir, mutant.Variable+"="+statesFile)
	if b.isForElement {
		mirror := filepath.Join(dir, "mirror")
		if err := writeMirror(mirror, removed); err != nil {
			return o, fmt.Errorf("write the mirror: %w", err)
		}
		cmd.Dir = filepath.Join(mirror, t.pkg)
		cmd.Env = append(cmd.Env, mutant.ElementVariable+"="+filepath.Join(mirror, elementFolder))
	}
	if o.failed, err = awaitFailure(cmd, t); err != nil {
		return o, err
	}

	if states, err = os.ReadFile(statesFile); err != nil {
		return o, err
	}
	for _, c := range b.conditions {
		if b.isForElement || states[c.number]&mutant.Reached != 0 {
			o.reached = append(o.reached, c)
		}
	}
	return o, ctx.Err()
}

// timeout returns the time after which t counts as hanging.
func (t test) timeout() string {
	switch {
	case t.isSlow:
		return "5m"
	case t.pkg == nodePackage:
		return "2m"
	case strings.HasPrefix(t.pkg, "test/"):
		return "1m"
	}
	return "20s"
}

var failureLine = regexp.MustCompile(`^\x16--- FAIL: (\S+)`)

// awaitFailure runs cmd, which is the command for t, and returns the value for outcome.failed.
func awaitFailure(cmd *exec.Cmd, t test) (failed *test, err error) {
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}

	for lines := bufio.NewReader(out); err == nil && failed == nil; {
		var line string
		line, err = lines.ReadString('\n')
		if match := failureLine.FindStringSubmatch(line); match != nil {
			failed = &test{t.pkg, match[1], t.isSlow}
		}
	}

	_ = cmd.Cancel() // This fails if the test has ended, and has left no nodes behind.
	if cmd.Wait() != nil && failed == nil {
		failed = &t
	}
	return failed, nil
}
