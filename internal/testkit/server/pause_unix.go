//go:build unix

package server

import (
	"syscall"

	"gopush/internal/cli/localpg"
)

// Pause suspends the process, as if its machine hung. Its connections stay open.
func (p *Process) Pause() error {
	err := p.Signal(syscall.SIGSTOP)
	p.signalChildren(syscall.SIGSTOP)
	return err
}

// Resume continues a paused process.
func (p *Process) Resume() error {
	p.signalChildren(syscall.SIGCONT)
	return p.Signal(syscall.SIGCONT)
}

// killPostgres kills all child processes of PostgreSQL at the same moment, so that clients get no
// last reply. The main process, which serves no client, then only cleans up. Errors mean that a
// process has already exited.
func (p *Process) killPostgres() {
	_ = p.Pause()
	p.signalChildren(syscall.SIGKILL)
	_ = p.Signal(syscall.SIGQUIT)
	_ = p.Signal(syscall.SIGCONT)
}

// signalChildren sends sig to the child processes of PostgreSQL. Each has its own process group.
func (p *Process) signalChildren(sig syscall.Signal) {
	if pid := p.PID(); p.isPostgres && pid != 0 {
		for _, child := range localpg.Processes(pid)[1:] {
			_ = syscall.Kill(child, sig) // An error means that the child has exited.
		}
	}
}
