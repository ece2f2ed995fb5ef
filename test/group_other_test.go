//go:build !unix

package test

import (
	"os/exec"
)

func inGroup(*exec.Cmd) {}

func endGroup(cmd *exec.Cmd) { cmd.Process.Kill() }
