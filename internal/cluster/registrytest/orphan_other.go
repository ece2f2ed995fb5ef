//go:build !linux

package registrytest

import "os/exec"

// endWithTest does nothing on this system, so a server outlives a test that is killed.
func endWithTest(*exec.Cmd) {}
