//go:build !unix

package localpg

import "os/exec"

// These functions do nothing, because this system has neither a root user nor process groups.

func dropRoot(*exec.Cmd) {}

func chown(string) error { return nil }

func detach(*exec.Cmd) {}
