// Package poll has the system calls with which an event loop reads and writes sockets without
// blocking, and an io_uring that sends to many sockets in one system call. It knows only file
// descriptors, not connections. Most of the package exists only on Linux.
package poll

import (
	"syscall"
	"time"
)

// Send is one write to a socket.
type Send[T any] struct {
	Bytes  []byte // must not be changed until it has been sent
	FD     int32
	Result int32 // bytes written, or a negated errno; set when the send has been attempted
	Meta   T     // for use by the caller
}

// Outcome returns the number of bytes sent. A full socket is not an error.
func (s *Send[T]) Outcome() (n int, err error) {
	switch errno := syscall.Errno(-s.Result); {
	case s.Result >= 0:
		return int(s.Result), nil
	case errno == syscall.EAGAIN || errno == syscall.EINTR:
		return 0, nil
	default:
		return 0, errno
	}
}

// Progress describes how much of a socket's output has arrived.
type Progress struct {
	IsKnown        bool          // if false, the other fields are zero
	IsBlocked      bool          // the peer's machine answers, but its program does not read
	Acknowledged   uint64        // bytes since the connection began
	Unacknowledged int           // bytes that the kernel still holds
	Stalled        time.Duration // time since the output last advanced

	// Silent is about how long the peer has left packets unanswered. Unlike Stalled, it excludes
	// the time for which the connection was idle before.
	Silent time.Duration
	// Window is how many unacknowledged bytes keep the link busy and let it speed up. It is 0
	// unless the peer has just acknowledged output, and has room for more.
	Window int64
}
