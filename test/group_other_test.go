//go:build !unix

package test

import (
	"os/exec"
)

func SetProcessGroup(*exec.Cmd) {}

func killProcessGroup(cmd *exec.Cmd) { cmd.Process.Kill() }
