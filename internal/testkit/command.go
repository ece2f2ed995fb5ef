package testkit

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// Invocation is a running gopush command.
type Invocation struct {
	t              *testing.T
	Cmd            *exec.Cmd
	Stdout, Stderr *SyncBuffer
}

// StartCommand starts gopush with args; env is added to the environment.
func StartCommand(t *testing.T, env []string, stdin string, args ...string) *Invocation {
	t.Helper()
	i := &Invocation{t: t, Stdout: new(SyncBuffer), Stderr: new(SyncBuffer)}
	i.Cmd = exec.CommandContext(t.Context(), BinaryPath(), args...)
	i.Cmd.Dir, i.Cmd.Env = t.TempDir(), append(os.Environ(), env...)
	i.Cmd.Stdin, i.Cmd.Stdout, i.Cmd.Stderr = strings.NewReader(stdin), i.Stdout, i.Stderr
	if err := i.Cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return i
}

// Wait returns the exit code. It kills a command that has not ended after WaitTimeout.
func (i *Invocation) Wait() int {
	i.t.Helper()
	timer := time.AfterFunc(WaitTimeout, func() { i.Cmd.Process.Kill() })
	defer timer.Stop()
	err := i.Cmd.Wait()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		i.t.Fatalf("gopush %v: %v", i.Cmd.Args[1:], err)
	}
	return i.Cmd.ProcessState.ExitCode()
}

// RunCommand runs gopush with args and returns its output and exit code.
func RunCommand(t *testing.T, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	i := StartCommand(t, nil, stdin, args...)
	code = i.Wait()
	return i.Stdout.String(), i.Stderr.String(), code
}

// AwaitStderr waits until the command has written text to standard error.
func (i *Invocation) AwaitStderr(text string) {
	i.t.Helper()
	Eventually(i.t, fmt.Sprintf("gopush %v says %q", i.Cmd.Args[1:], text), func() bool {
		return strings.Contains(i.Stderr.String(), text)
	})
}

// Terminal runs commands in a directory, as a developer would.
type Terminal struct {
	T   *testing.T
	Dir string
	Env []string
}

// Run runs a command, fails the test unless it succeeds, and returns its standard output.
func (t *Terminal) Run(command ...string) string {
	t.T.Helper()
	c := exec.CommandContext(t.T.Context(), command[0], command[1:]...)
	disableCacheFor(c)
	c.Dir, c.Env = t.Dir, append(os.Environ(), t.Env...)
	var stderr SyncBuffer
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		t.T.Fatalf("%s: %v\n%s%s", strings.Join(command, " "), err, out, stderr.String())
	}
	return string(out)
}
