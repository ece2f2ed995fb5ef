package testenv

import (
	"net"
	"strconv"
	"syscall"
	"testing"
)

// FreeAddress returns a loopback address that nothing listens on. The port is reserved until the
// test ends, so a server can start there late or restart there, and until then connections are
// refused. Prefer port 0 where the server can report its address.
//
// The reservation is a socket that is bound with SO_REUSEADDR and does not listen. Linux gives such
// a port neither to a listener that asks for port 0 nor to an outgoing connection. A server that
// names the port and sets SO_REUSEADDR, as all common servers do, can still listen on it.
func FreeAddress(t testing.TB) string {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatalf("reserve a port: %v", err)
	}
	t.Cleanup(func() { syscall.Close(fd) })
	if err := syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1); err != nil {
		t.Fatalf("reserve a port: %v", err)
	}
	// The socket is bound to all addresses, so the port is also reserved on 127.0.0.2 and others.
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{}); err != nil {
		t.Fatalf("reserve a port: %v", err)
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatalf("reserve a port: %v", err)
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(bound.(*syscall.SockaddrInet4).Port))
}
