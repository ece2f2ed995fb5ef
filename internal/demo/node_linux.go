package demo

import (
	"os/exec"
	"syscall"
)

// endWithParent makes the kernel kill the child process when this process exits for any reason.
func endWithParent(process *exec.Cmd) {
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
