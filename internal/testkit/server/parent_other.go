//go:build !linux

package server

import (
	"os/exec"
	"syscall"
)

// killWithParent does nothing on this system, so a process outlives a test binary that is killed.
func killWithParent(*exec.Cmd, syscall.Signal) {}
