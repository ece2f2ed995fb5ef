//go:build !linux

package poll

import "syscall"

// LimitUnsent does nothing: only on Linux is the kernel's memory for unsent bytes limited.
func LimitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
