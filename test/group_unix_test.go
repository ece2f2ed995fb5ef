//go:build unix

package test

import (
	"os"
	"os/exec"
	"syscall"
)

// inGroup makes cmd the leader of a new process group, so that endGroup can also kill its children.
func inGroup(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

// halt suspends a process until proceed is called, to simulate a hanging machine.
func halt(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }

// proceed resumes a halted process. It does nothing if the process has ended.
func proceed(p *os.Process) { _ = p.Signal(syscall.SIGCONT) }

// endGroup ends cmd and its children.
func endGroup(cmd *exec.Cmd) { syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
