//go:build linux

package main

import (
	"bufio"
	"os/exec"
	"testing"
	"time"
)

func TestCPUTimeIncludesAChildThatHasEnded(t *testing.T) {
	t.Parallel()
	// After its first line of input, the shell starts a child that works for a second of CPU time.
	shell := exec.CommandContext(t.Context(), "sh", "-c", "read x; (ulimit -t 1; while :; do :; done); echo; read x")
	in, _ := shell.StdinPipe()
	out, _ := shell.StdoutPipe()
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { shell.Wait() })

	pid := shell.Process.Pid
	counted, scheduled := cpuTime(pid), scheduledTime(pid)
	in.Write([]byte("\n"))
	if _, err := bufio.NewReader(out).ReadByte(); err != nil {
		t.Fatal(err)
	}
	counted, scheduled = cpuTime(pid)-counted, scheduledTime(pid)-scheduled
	if min(counted, scheduled) < time.Second/2 {
		t.Errorf("cpuTime gives %v and scheduledTime %v, want about a second", counted, scheduled)
	}
}
