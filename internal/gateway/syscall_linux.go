package gateway

import (
	"encoding/binary"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The system calls in this file never block. They are raw calls, because the Go scheduler would
// otherwise take the processor away from a loop that is about to return.

// sendFlags make a send non-blocking and suppress SIGPIPE.
const sendFlags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL

// sendOne sends as much of b as the socket accepts without blocking. It returns the number of bytes
// sent, or a negated errno.
func sendOne(fd int32, b []byte) int32 {
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), sendFlags, 0, 0)
	if errno != 0 {
		return -int32(errno)
	}
	return int32(n)
}

// receive reads into b without blocking. A result of 0 bytes without an error means end of file.
func receive(fd int32, b []byte) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// happened fills events from the epoll descriptor fd without blocking, and returns the number of
// events.
func happened(fd int, events []unix.EpollEvent) int {
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(events))), uintptr(len(events)), 0, 0, 0)
	if errno != 0 {
		return 0
	}
	return int(n)
}

// unacknowledged returns how many bytes written to the socket the peer has not acknowledged, or -1
// if that is not known. It also works after the connection has failed.
func unacknowledged(fd int32) int {
	var n int32
	_, _, errno := unix.RawSyscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCOUTQ, uintptr(unsafe.Pointer(&n)))
	if errno != 0 {
		return -1
	}
	return int(n)
}

// peerAddress returns the remote address of a socket. The result is invalid if the socket is no
// longer connected.
func peerAddress(fd int32) netip.AddrPort {
	var at struct { // covers both sockaddr_in and sockaddr_in6
		family uint16
		port   [2]byte
		four   [4]byte // the IPv4 address; for IPv6, the unused flow information
		six    [16]byte
		scope  uint32
	}
	size := uint32(unsafe.Sizeof(at))
	_, _, errno := unix.RawSyscall(unix.SYS_GETPEERNAME, uintptr(fd), uintptr(unsafe.Pointer(&at)), uintptr(unsafe.Pointer(&size)))
	port := binary.BigEndian.Uint16(at.port[:])
	switch {
	case errno != 0:
	case at.family == unix.AF_INET:
		return netip.AddrPortFrom(netip.AddrFrom4(at.four), port)
	case at.family == unix.AF_INET6:
		return netip.AddrPortFrom(netip.AddrFrom16(at.six), port)
	}
	return netip.AddrPort{}
}
