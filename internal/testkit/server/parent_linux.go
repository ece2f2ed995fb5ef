package server

import (
	"os/exec"
	"syscall"
)

// killWithParent makes the kernel kill cmd when the test binary exits for any reason.
func killWithParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
