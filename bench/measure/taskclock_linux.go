package measure

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A taskClock counts how long some processes have run, with the counters of perf_event_open(2).
//
// The CPU time in /proc can be too low. When a send wakes a client on the same processor, Linux may
// charge the client for the rest of the sender's system call. Unless the kernel preempts system
// calls, a server that makes hundreds of sends in one call then appears up to a quarter cheaper.
type taskClock []*os.File // a counter for each thread

// startTaskClock starts to count for the processes, and for the threads and processes that they
// create later.
func startTaskClock(pids []int) (clock taskClock, err error) {
	// Only privileged users may observe the kernel, but this counter includes its time anyway.
	attr := unix.PerfEventAttr{
		Type: unix.PERF_TYPE_SOFTWARE, Config: unix.PERF_COUNT_SW_TASK_CLOCK,
		Bits: unix.PerfBitInherit | unix.PerfBitExcludeKernel,
	}
	attr.Size = uint32(unsafe.Sizeof(attr))
	for _, id := range threadsOf(pids) {
		fd, err := unix.PerfEventOpen(&attr, id, -1, -1, unix.PERF_FLAG_FD_CLOEXEC)
		if err == unix.ESRCH { // The thread has ended.
			continue
		}
		if err != nil {
			clock.close()
			return nil, fmt.Errorf("perf_event_open: %w", err)
		}
		clock = append(clock, os.NewFile(uintptr(fd), "task clock"))
	}
	return clock, nil
}

// threadsOf returns the IDs of the threads of those processes that still run.
func threadsOf(pids []int) (ids []int) {
	for _, pid := range pids {
		threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			ids = append(ids, id)
		}
	}
	return ids
}

// read returns the sum of the counters. A counter outlives its thread.
func (c taskClock) read() (sum time.Duration, err error) {
	for _, counter := range c {
		var used time.Duration
		err = errors.Join(err, binary.Read(counter, binary.NativeEndian, &used))
		sum += used
	}
	return sum, err
}

func (c taskClock) close() {
	for _, counter := range c {
		counter.Close()
	}
}
