//go:build linux

package main

import (
	"encoding/binary"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// taskClocks holds, for each measured process, the counters of its threads and descendants. They
// are more exact than the times in /proc; see bench/measure/taskclock_linux.go.
var taskClocks = struct {
	sync.Mutex
	byPID map[int][]*os.File
	err   error // why the kernel refuses counters
}{byPID: map[int][]*os.File{}}

// cpuTime returns the CPU time of a process and of its children, including those that have ended.
// Only the difference between two calls has a meaning.
func cpuTime(pid int) (total time.Duration) {
	c := &taskClocks
	c.Lock()
	defer c.Unlock()
	if c.byPID[pid] == nil && c.err == nil {
		if c.byPID[pid], c.err = openTaskClocks(pid); c.err != nil {
			log.Printf("the CPU times may be too low: %v", c.err)
		}
	}
	if c.byPID[pid] == nil {
		return scheduledTime(pid)
	}
	for _, counter := range c.byPID[pid] {
		var used time.Duration
		binary.Read(counter, binary.NativeEndian, &used) // A counter outlives its thread.
		total += used
	}
	return total
}

// openTaskClocks starts a counter for each thread of a process and of its descendants. Later
// threads and processes inherit them.
func openTaskClocks(pid int) (counters []*os.File, err error) {
	attr := unix.PerfEventAttr{
		Type: unix.PERF_TYPE_SOFTWARE, Config: unix.PERF_COUNT_SW_TASK_CLOCK,
		Bits: unix.PerfBitInherit | unix.PerfBitExcludeKernel,
	}
	attr.Size = uint32(unsafe.Sizeof(attr))
	// The children are listed first, because one that starts later is counted with its parent.
	children := childrenOf(pid)
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		fd, err := unix.PerfEventOpen(&attr, int(numberAfter(thread.Name(), "")), -1, -1, unix.PERF_FLAG_FD_CLOEXEC)
		if err == nil {
			counters = append(counters, os.NewFile(uintptr(fd), "task clock"))
		} else if err != unix.ESRCH { // The thread may have ended.
			return nil, fmt.Errorf("perf_event_open: %w", err)
		}
	}
	for _, child := range children {
		more, err := openTaskClocks(child)
		if err != nil {
			return nil, err
		}
		counters = append(counters, more...)
	}
	return counters, nil
}

// scheduledTime is like cpuTime, but needs no permission. See proc_pid_stat(5) and
// clock_getcpuclockid(3).
func scheduledTime(pid int) time.Duration {
	const childrenUser, childrenSystem, tick = 15, 16, 10 * time.Millisecond
	var own unix.Timespec
	stat := strings.Fields(readProc(pid, "stat"))
	if len(stat) <= childrenSystem || unix.ClockGettime(int32(^pid<<3|2), &own) != nil {
		return 0
	}
	ticks := numberAfter(stat[childrenUser], "") + numberAfter(stat[childrenSystem], "")
	total := time.Duration(own.Nano()) + time.Duration(ticks)*tick
	for _, child := range childrenOf(pid) {
		total += scheduledTime(child)
	}
	return total
}

func childrenOf(pid int) (pids []int) {
	for child := range strings.FieldsSeq(readProc(pid, fmt.Sprintf("task/%d/children", pid))) {
		pids = append(pids, int(numberAfter(child, "")))
	}
	return pids
}
