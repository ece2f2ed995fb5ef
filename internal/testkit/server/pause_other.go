//go:build !unix

package server

import (
	"errors"
	"os"
)

// Pause returns errors.ErrUnsupported, because this system cannot suspend a process.
func (p *Process) Pause() error { return errors.ErrUnsupported }

// Resume does nothing, because no process is paused on this system.
func (p *Process) Resume() error { return nil }

func (p *Process) killPostgres() { _ = p.Signal(os.Kill) }
