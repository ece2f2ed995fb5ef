//go:build !unix

package testkit

import (
	"os/exec"
)

func SetProcessGroup(*exec.Cmd) {}

func killProcessGroup(cmd *exec.Cmd) { cmd.Process.Kill() }
