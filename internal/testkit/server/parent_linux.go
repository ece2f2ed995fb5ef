package server

import (
	"os/exec"
	"syscall"
)

// killWithParent makes the kernel send sig to cmd when the test binary exits for any reason.
func killWithParent(cmd *exec.Cmd, sig syscall.Signal) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = sig
}
