package demo

import (
	"os/exec"
	"syscall"
)

// killWithParent makes the kernel kill the child process when this process exits for any reason.
func killWithParent(process *exec.Cmd) {
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
