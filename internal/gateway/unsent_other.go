//go:build !linux

package gateway

import "syscall"

// limitUnsent does nothing: only on Linux is the kernel's memory for unsent bytes limited.
func limitUnsent(_, _ string, _ syscall.RawConn) error { return nil }
