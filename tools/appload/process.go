//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// readProc returns a file of a process, or "" if the process has gone.
func readProc(pid int, name string) string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	return string(text)
}

// numberAfter returns the number that follows the label in text, or 0.
func numberAfter(text, label string) (n int64) {
	_, rest, _ := strings.Cut(text, label)
	fmt.Sscan(rest, &n)
	return n
}

func hasExited(pid int) bool { return strings.Contains(readProc(pid, "stat"), ") Z ") }

// cpuTime returns the CPU time of a process and of its children, including those that have ended.
// See proc_pid_stat(5) and clock_getcpuclockid(3).
func cpuTime(pid int) time.Duration {
	const childrenUser, childrenSystem, tick = 15, 16, 10 * time.Millisecond
	var own unix.Timespec
	stat := strings.Fields(readProc(pid, "stat"))
	if len(stat) <= childrenSystem || unix.ClockGettime(int32(^pid<<3|2), &own) != nil {
		return 0
	}
	ticks := numberAfter(stat[childrenUser], "") + numberAfter(stat[childrenSystem], "")
	total := time.Duration(own.Nano()) + time.Duration(ticks)*tick
	for child := range strings.FieldsSeq(readProc(pid, fmt.Sprintf("task/%d/children", pid))) {
		total += cpuTime(int(numberAfter(child, "")))
	}
	return total
}

// printMemory prints the resident memory of each node.
func (r *rig) printMemory() {
	for _, n := range r.cluster {
		status := readProc(n.pid, "status")
		r.note("%s has %d MiB resident, and has had up to %d MiB", n.name, numberAfter(status, "VmRSS:")>>10, numberAfter(status, "VmHWM:")>>10)
	}
}
