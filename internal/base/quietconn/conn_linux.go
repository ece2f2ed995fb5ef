package quietconn

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxTransfer limits the bytes of one system call, because a garbage collection that needs to stop
// all goroutines must wait for the call.
const maxTransfer = 256 << 10

type conn struct {
	net.Conn
	raw           syscall.RawConn
	reads, writes direction
}

func wrap(c net.Conn) net.Conn {
	var socket syscall.Conn
	switch c := c.(type) {
	case *net.TCPConn:
		socket = c
	case *net.UnixConn:
		socket = c
	default:
		return c
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return c
	}
	wrapped := &conn{Conn: c, raw: raw}
	wrapped.reads.init(syscall.SYS_READ, raw.Read)
	wrapped.writes.init(syscall.SYS_WRITE, raw.Write)
	return wrapped
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return c.Conn.Read(b)
	}
	c.reads.mu.Lock()
	defer c.reads.mu.Unlock()
	n, err := c.reads.transfer(b)
	if err != nil {
		return 0, c.describe("read", err)
	}
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

// Write implements net.Conn.
func (c *conn) Write(b []byte) (written int, _ error) {
	c.writes.mu.Lock()
	defer c.writes.mu.Unlock()
	for {
		n, err := c.writes.transfer(b[written:])
		if err != nil {
			return written, c.describe("write", err)
		}
		written += n
		if written == len(b) {
			return written, nil
		}
	}
}

func (c *conn) isIdle() bool {
	var errno syscall.Errno
	err := c.raw.Control(func(fd uintptr) {
		var first byte
		_, _, errno = syscall.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&first)), 1, syscall.MSG_PEEK, 0, 0)
	})
	return err == nil && errno == syscall.EAGAIN
}

// describe gives the error of a transfer the form that package net uses for the operation op.
func (c *conn) describe(op string, err error) error {
	if fromPoller, ok := errors.AsType[*net.OpError](err); ok {
		err = fromPoller.Err
	} else {
		err = os.NewSyscallError(op, err)
	}
	return &net.OpError{Op: op, Net: c.LocalAddr().Network(), Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// A direction makes either the reads or the writes of a socket. It holds the arguments and results
// of the current system call, because a closure for each call would allocate.
type direction struct {
	trap    uintptr                           // the number of the system call
	repeat  func(func(fd uintptr) bool) error // the method Read or Write of syscall.RawConn
	tryFunc func(fd uintptr) bool             // the method value direction.try

	mu     sync.Mutex // guards the following fields, and keeps concurrent writes apart
	buffer []byte
	n      uintptr
	errno  syscall.Errno
}

func (d *direction) init(trap uintptr, repeat func(func(uintptr) bool) error) {
	d.trap, d.repeat, d.tryFunc = trap, repeat, d.try
}

// transfer waits until it can transfer some bytes of b, and returns their number. The caller holds
// d.mu.
func (d *direction) transfer(b []byte) (int, error) {
	d.buffer = b[:min(len(b), maxTransfer)]
	err := d.repeat(d.tryFunc)
	d.buffer = nil
	switch {
	case err != nil:
		return 0, err
	case d.errno != 0:
		return 0, d.errno
	}
	return int(d.n), nil
}

// try makes the system call, and reports whether the socket was ready.
func (d *direction) try(fd uintptr) bool {
	for {
		d.n, _, d.errno = syscall.RawSyscall(d.trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(d.buffer))), uintptr(len(d.buffer)))
		if d.errno != syscall.EINTR {
			return d.errno != syscall.EAGAIN
		}
	}
}
