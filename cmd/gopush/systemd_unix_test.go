//go:build unix

package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"gopush/internal/testkit/testenv"
)

// systemdUnit holds the settings in packaging/gopush.service by name.
type systemdUnit map[string]string

func readUnit(t *testing.T) systemdUnit {
	t.Helper()
	text, err := os.ReadFile("../../packaging/gopush.service")
	if err != nil {
		t.Fatal(err)
	}
	u := systemdUnit{}
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(name, "#") {
			u[name] = value
		}
	}
	return u
}

// wouldRestart reports whether systemd would restart a process that ended in the given state. See
// systemd.service(5), "Restart=".
func (u systemdUnit) wouldRestart(t *testing.T, ended *os.ProcessState) bool {
	t.Helper()
	if u["Restart"] != "on-failure" || u["StartLimitIntervalSec"] != "0" {
		t.Fatalf("the unit has Restart=%s and StartLimitIntervalSec=%s, want on-failure and 0", u["Restart"], u["StartLimitIntervalSec"])
	}
	status := ended.Sys().(syscall.WaitStatus)
	if status.Signaled() {
		clean := []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE}
		return !slices.Contains(clean, status.Signal())
	}
	never := strings.Fields(u["RestartPreventExitStatus"] + " 0")
	return !slices.Contains(never, strings.TrimPrefix(ended.String(), "exit status "))
}

// The packaged systemd unit restarts a node after every kind of crash.
func TestUnitRestartsAfterCrash(t *testing.T) {
	t.Parallel()
	u := readUnit(t)
	for _, sig := range []syscall.Signal{syscall.SIGABRT, syscall.SIGSEGV, syscall.SIGKILL} {
		s := startNode(t)
		s.signal(t, sig)
		_, _ = io.Copy(io.Discard, s.log) // The stack traces do not fit into the pipe.
		_ = s.Wait()
		if !u.wouldRestart(t, s.cmd.ProcessState) {
			t.Errorf("a node that ended with %q after %v is not started again", s.cmd.ProcessState, sig)
		}
	}
	panics := exec.Command("panics")
	if text, _ := panics.CombinedOutput(); !strings.Contains(string(text), "panic: ") || !u.wouldRestart(t, panics.ProcessState) {
		t.Errorf("a process that panics ends with %q and is not started again:\n%s", panics.ProcessState, text)
	}
}

// The unit does not restart a node that has an invalid configuration or was stopped with SIGTERM.
func TestUnitDoesNotRestartAfterInvalidConfiguration(t *testing.T) {
	t.Parallel()
	u := readUnit(t)
	for _, args := range [][]string{{"--store=tape"}, {"--no-such-flag"}, {"--config=missing.toml"}, {"extra"}, {"--auth=token", "--store"}} {
		command := exec.Command("gopush", append([]string{"serve"}, args...)...)
		command.Dir = t.TempDir()
		text, err := command.CombinedOutput()
		if err == nil || u.wouldRestart(t, command.ProcessState) {
			t.Errorf("gopush serve %q ended with %q, which the unit restarts:\n%s", args, command.ProcessState, text)
		}
	}
	s := startNode(t)
	s.signal(t, syscall.SIGTERM)
	_ = s.Wait()
	if u.wouldRestart(t, s.cmd.ProcessState) {
		t.Errorf("after SIGTERM the node ended with %q, which the unit restarts", s.cmd.ProcessState)
	}
}

func TestTheUnitReportsTheResultOfAReload(t *testing.T) {
	testenv.Linux(t, "the signals of systemd")
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("")
	s := startNode(t, "--config="+file)
	words := strings.Fields(strings.ReplaceAll(readUnit(t)["ExecReload"], "$MAINPID", strconv.Itoa(s.cmd.Process.Pid)))
	for _, step := range []struct{ config, failure string }{
		{`max_connections = "many"`, "max_connections"},
		// This file is valid. Only the running node knows that it cannot apply the change.
		{`webhook = {url = "http://127.0.0.1:1", secret = "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="}`, "needs a restart"},
		{"auth = 'token'\nrules_ignore_markers = true\nmax_connections = 9", "all changes were applied except auth, rules_ignore_markers"},
		{"console = 'off'\nloops = 3", "until you restart the node; all changes were applied except loops, console. The old rules of access stay, because the change of console needs"},
		{`max_connections = 100`, ""},
	} {
		write(step.config)
		text, err := exec.Command(filepath.Base(words[0]), words[1:]...).CombinedOutput()
		if (err == nil) != (step.failure == "") || !strings.Contains(string(text), step.failure) {
			t.Errorf("the reload of %s ends with %v and prints %q, want the failure %q", step.config, err, text, step.failure)
		}
	}
	readUntil(t, s.log, "configuration reloaded")

	for _, step := range []struct{ config, output string }{
		{"max_connections = 200", ""},
		{"max_patterns = 7", "gopush: warning: these changed settings need a restart: max_patterns"},
	} {
		write(step.config)
		text, err := exec.Command(filepath.Base(words[0]), words[1:]...).CombinedOutput()
		if err != nil || strings.TrimSpace(string(text)) != step.output {
			t.Errorf("the reload of %s ends with %v and prints %q, want success and %q", step.config, err, text, step.output)
		}
	}
}

// A target waits for the units that it wants, unless they have no default dependencies. See
// systemd.target(5).
func TestTheBootDoesNotWaitForTheUnit(t *testing.T) {
	t.Parallel()
	u := readUnit(t)
	if u["DefaultDependencies"] != "no" || u["Conflicts"] != "shutdown.target" || u["Before"] != "shutdown.target" {
		t.Errorf("the unit has DefaultDependencies=%s, Conflicts=%s and Before=%s, want no and twice shutdown.target", u["DefaultDependencies"], u["Conflicts"], u["Before"])
	}
}
