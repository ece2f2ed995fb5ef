package measure

import (
	"bufio"
	"os/exec"
	"testing"
	"time"
)

func TestCPUTimeOfChildrenThatStartOrEnd(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	type byPID = map[int]time.Duration
	earlier := cpuTimes{byPID{1: 100 * ms, 2: 9 * ms}, 50 * ms}
	for name, test := range map[string]struct {
		later cpuTimes
		want  time.Duration
	}{
		"no child starts or ends":        {cpuTimes{byPID{1: 103 * ms, 2: 10 * ms}, 50 * ms}, 4 * ms},
		"a child starts":                 {cpuTimes{byPID{1: 103 * ms, 2: 9 * ms, 3: 2 * ms}, 50 * ms}, 5 * ms},
		"a child works and ends":         {cpuTimes{byPID{1: 103 * ms}, 80 * ms}, 24 * ms},
		"a child's time is rounded to 0": {cpuTimes{byPID{1: 103 * ms}, 50 * ms}, 3 * ms},
	} {
		if got := test.later.since(earlier); got != test.want {
			t.Errorf("%s: the CPU time is %v, want %v", name, got, test.want)
		}
	}
}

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

	clock, err := (&Target{PID: shell.Process.Pid, forks: true}).StartCPU()
	if err != nil {
		t.Fatal(err)
	}
	defer clock.Close()
	in.Write([]byte("\n"))
	if _, err := bufio.NewReader(out).ReadByte(); err != nil {
		t.Fatal(err)
	}
	if used, err := clock.Read(); used < time.Second/2 || err != nil {
		t.Errorf("the CPU time is %v with the error %v, want about a second", used, err)
	}
}
