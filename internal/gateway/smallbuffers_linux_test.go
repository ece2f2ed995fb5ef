package gateway

import "syscall"

// SmallBufferBytes is an upper bound for the bytes that socket buffers hold between a gateway and a
// client that dials with SmallBuffers. It also holds with a TLS relay in between.
const SmallBufferBytes = 512 << 10

// SmallBuffers is a net.Dialer.Control function that keeps socket buffers small. It limits the
// client's receive buffer, and also the segment size, on which the size of the gateway's send
// buffer depends.
func SmallBuffers(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 8<<10)
		syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1000)
	})
}
