// Package quietconn makes a short exchange with a server cheaper for a process that is mostly idle.
//
// Package net tells Go's scheduler about each read and write, in case the system call blocks. In an
// idle process, that wakes the runtime's monitor thread, which then polls every 20 microseconds.
// Those context switches cost more than the exchange itself. The sockets of package net never
// block, so this package makes the system calls without telling the scheduler. Waiting, deadlines
// and closing remain the work of Go's poller.
package quietconn

import (
	"crypto/tls"
	"net"
	"runtime"
)

// IsSupported reports whether this package has an effect on this operating system.
const IsSupported = runtime.GOOS == "linux"

// Wrap returns a connection that behaves like c and returns the same errors. It returns c itself
// unless the system is Linux and c is a TCP or Unix stream connection. To use TLS, put it on top of
// the result.
func Wrap(c net.Conn) net.Conn { return wrap(c) }

// IsIdle reports whether the socket of c is known to be open at both ends, and to have no unread
// input. It does not block. The connection must be a result of Wrap, or TLS on top of one.
func IsIdle(c net.Conn) bool {
	if encrypted, ok := c.(*tls.Conn); ok {
		c = encrypted.NetConn()
	}
	wrapped, ok := c.(interface{ isIdle() bool })
	return ok && wrapped.isIdle()
}
