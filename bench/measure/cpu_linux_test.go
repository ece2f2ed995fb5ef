package measure

import (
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
