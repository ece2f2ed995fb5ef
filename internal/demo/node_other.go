//go:build !linux

package demo

import "os/exec"

// endWithParent does nothing. It is implemented only for Linux.
func endWithParent(*exec.Cmd) {}
