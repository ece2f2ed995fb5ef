package proof

import (
	"os/exec"
	"syscall"
)

// withParent makes the kernel kill the child process when this process exits for any reason.
func withParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
