//go:build !unix

package testkit

import (
	"os/exec"
)

// SetProcessGroup does nothing, because process groups are used only on Unix.
func SetProcessGroup(*exec.Cmd) {}

func killProcessGroup(cmd *exec.Cmd) { cmd.Process.Kill() }
