//go:build !unix

package test

import (
	"errors"
	"os"
	"os/exec"
)

func inGroup(*exec.Cmd) {}

func endGroup(cmd *exec.Cmd) { cmd.Process.Kill() }

// halt returns an error, because this system cannot suspend processes.
func halt(*os.Process) error { return errors.New("processes cannot be stopped for a while here") }

func proceed(*os.Process) {}
