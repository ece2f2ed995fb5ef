//go:build unix

package server_test

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit/server"
)

func TestProcessReportsOutputAndExitStatus(t *testing.T) {
	t.Parallel()
	p := server.Launch(t, exec.Command("sh", "-c", "echo hello; echo 'panic: oops' >&2; exit 3"))
	if exit, ok := errors.AsType[*exec.ExitError](p.Wait()); !ok || exit.ExitCode() != 3 {
		t.Errorf("Wait() = %v, want exit status 3", p.Wait())
	}
	if got, want := p.Output(), "hello\npanic: oops\n"; got != want {
		t.Errorf("Output() = %q, want %q", got, want)
	}
	if got, want := p.CrashReport(), "panic: oops\n"; got != want {
		t.Errorf("CrashReport() = %q, want %q", got, want)
	}
	if err := errors.Join(p.Pause(), p.Resume(), p.Terminate(t.Context())); err != nil {
		t.Errorf("signals to an exited process: %v, want no error", err)
	}
}

func TestOnlyStartWithRetriesRestartsExitedProcess(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := &server.Process{Name: "script", Log: filepath.Join(dir, "log")}
	p.Command = func() *exec.Cmd {
		// The first two runs exit at once.
		cmd := exec.Command("sh", "-c", `echo failed; [ "$(wc -l <log)" -gt 2 ] && echo ready && exec sleep 1000`)
		cmd.Dir = dir
		return cmd
	}
	p.Ready = func(context.Context) error {
		if !strings.Contains(p.Output(), "ready") {
			return errors.New("not ready")
		}
		return nil
	}
	t.Cleanup(p.Kill)
	if err := p.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "failed") {
		t.Fatalf("Start() = %v, want an error with the output", err)
	}
	if err := p.StartWithRetries(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := p.Terminate(t.Context()); err != nil || p.Running() {
		t.Errorf("Terminate() = %v and Running() = %v, want nil and false", err, p.Running())
	}
}
