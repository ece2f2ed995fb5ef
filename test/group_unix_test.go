//go:build unix

package test

import (
	"os/exec"
	"syscall"
)

// inGroup makes cmd the leader of a new process group, so that endGroup can also kill its children.
func inGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// endGroup ends cmd and its children.
func endGroup(cmd *exec.Cmd) { syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
