package admin

import (
	"syscall"
	"time"
)

// processCPUTime returns the CPU time that the process has used.
func processCPUTime() time.Duration {
	process, err := syscall.GetCurrentProcess()
	if err != nil {
		return 0
	}
	var created, end, kernel, user syscall.Filetime
	if err := syscall.GetProcessTimes(process, &created, &end, &kernel, &user); err != nil {
		return 0
	}
	return filetimeDuration(kernel) + filetimeDuration(user)
}

// filetimeDuration converts a Windows duration, in units of 100 ns, to a time.Duration.
func filetimeDuration(t syscall.Filetime) time.Duration {
	return time.Duration(int64(t.HighDateTime)<<32|int64(t.LowDateTime)) * 100
}
