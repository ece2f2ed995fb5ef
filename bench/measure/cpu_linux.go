package measure

import (
	"bytes"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"gopush/internal/cli/localpg"
)

// A CPUClock measures the user and system time of a server. Its methods may be called concurrently.
type CPUClock struct {
	target   Target
	counters taskClock // nil if the kernel forbids them
	start    cpuTimes  // set only without counters
}

// StartCPU starts to measure the CPU time of the process, and of its children if they do the work.
// The caller must close the clock.
func (t *Target) StartCPU() (*CPUClock, error) {
	pids := []int{t.PID}
	if t.forks {
		pids = localpg.Processes(t.PID)
	}
	counters, err := startTaskClock(pids)
	if err == nil {
		return &CPUClock{counters: counters}, nil
	}

	// Containers and some distributions forbid the task clock.
	log.Printf("the CPU time may be too low: %v", err)
	start, err := t.cpu()
	return &CPUClock{target: *t, start: start}, err
}

// Read returns the CPU time since the start of the clock.
func (c *CPUClock) Read() (time.Duration, error) {
	if c.start.running == nil {
		return c.counters.read()
	}
	now, err := c.target.cpu()
	return now.since(c.start), err
}

// Close ends the measurement.
func (c *CPUClock) Close() { c.counters.close() }

// cpuTimes holds the CPU times that the processes of a server have used up to one moment.
type cpuTimes struct {
	running map[int]time.Duration // by process ID; exact
	ended   time.Duration         // of all children that have ended; rounded down to ticks
}

// since returns the CPU time that was used after the earlier reading.
//
// When a child ends, its exact time becomes part of a rounded sum, so the total of all times can
// decrease. The ended children are therefore compared separately, and never reduce the result.
func (c cpuTimes) since(earlier cpuTimes) time.Duration {
	running, ended := time.Duration(0), c.ended-earlier.ended
	for pid, used := range c.running {
		running += used - earlier.running[pid]
	}
	for pid, used := range earlier.running {
		if _, isRunning := c.running[pid]; !isRunning {
			ended -= used
		}
	}
	return running + max(0, ended)
}

// cpu returns the CPU times of the process, and of its children if they do the work.
func (t *Target) cpu() (cpuTimes, error) {
	if t.forks {
		return cpuWithChildren(t.PID)
	}
	used, err := cpuOfProcess(t.PID)
	return cpuTimes{running: map[int]time.Duration{t.PID: used}}, err
}

// cpuOfProcess returns the user and system time of a process, including threads that have ended.
// This is the sum that proc(5) shows in ticks, but with nanosecond resolution.
func cpuOfProcess(pid int) (time.Duration, error) {
	const cpuClockSched = 2 // The clock ID is built as in clock_getcpuclockid(3).
	var used unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|cpuClockSched), &used); err != nil {
		return 0, fmt.Errorf("CPU of process %d: %w (is it there?)", pid, err)
	}
	return time.Duration(used.Nano()), nil
}

// cpuWithChildren returns the CPU times of a process and of its children, including those that have
// ended.
func cpuWithChildren(pid int) (cpuTimes, error) {
	for {
		before, err1 := cpuOfEndedChildren(pid)
		running := map[int]time.Duration{}
		for _, id := range localpg.Processes(pid) {
			if used, err := cpuOfProcess(id); err == nil { // A child may have ended.
				running[id] = used
			}
		}
		// If a child has ended during the loop above, its time may be missing or counted twice. In
		// that case, measure again.
		after, err2 := cpuOfEndedChildren(pid)
		if err := errors.Join(err1, err2); err != nil || after == before {
			return cpuTimes{running, after}, err
		}
	}
}

// cpuOfEndedChildren returns the sum of the fields cutime and cstime in proc_pid_stat(5).
func cpuOfEndedChildren(pid int) (time.Duration, error) {
	const tick = 10 * time.Millisecond
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, fmt.Errorf("measure the server: %w", err)
	}
	// The second field is the program's name in parentheses, which may contain spaces.
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	user, err1 := strconv.ParseInt(fields[13], 10, 64)
	system, err2 := strconv.ParseInt(fields[14], 10, 64)
	return time.Duration(user+system) * tick, errors.Join(err1, err2)
}
