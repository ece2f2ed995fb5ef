package registrytest

import (
	"os/exec"
	"syscall"
)

// endWithTest makes the kernel kill cmd when the test process ends, even if that is killed.
func endWithTest(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
