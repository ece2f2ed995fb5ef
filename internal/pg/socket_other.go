//go:build !linux

package pg

import "syscall"

// limitRetransmission does nothing on this system. The deadlines of the calls end a wait for a
// server that has vanished.
func limitRetransmission(_, _ string, _ syscall.RawConn) error { return nil }
