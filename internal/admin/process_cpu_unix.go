//go:build unix

package admin

import (
	"syscall"
	"time"
)

// processCPUTime returns the CPU time that the process has used.
func processCPUTime() time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		return 0
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
