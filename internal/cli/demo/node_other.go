//go:build !linux

package demo

import "os/exec"

// killWithParent does nothing. It is implemented only for Linux.
func killWithParent(*exec.Cmd) {}
