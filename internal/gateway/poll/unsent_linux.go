package poll

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// maxUnsent limits the bytes that the kernel accepts for a client's socket but cannot send yet.
// Without a limit, a client that stops reading holds up to 4 MiB of kernel memory, which
// max_memory_bytes and max_pending_bytes do not count. Bytes in flight do not count towards
// maxUnsent, so fast links stay fast.
const maxUnsent = 256 << 10

// LimitUnsent limits the unsent bytes in the kernel to maxUnsent. It sets the limit on a listening
// socket, from which accepted sockets inherit it.
func LimitUnsent(_, _ string, socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) {
		// Some sandboxes lack the option. The node works without it.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, maxUnsent)
	})
}
