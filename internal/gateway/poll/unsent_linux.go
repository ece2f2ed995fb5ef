package poll

import (
	"syscall"
	"time"
	"unsafe"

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

// OutputMemory returns the bytes of memory that the kernel uses for a socket's unsent and
// unacknowledged output.
func OutputMemory(fd int32) int64 {
	var info [unix.SK_MEMINFO_VARS]uint32
	_, _ = getOption(fd, unix.SOL_SOCKET, unix.SO_MEMINFO, &info) // See CheckOutputMemory.
	return int64(info[unix.SK_MEMINFO_WMEM_QUEUED])
}

// CheckOutputMemory returns an error if OutputMemory always returns 0, as it does under gVisor.
func CheckOutputMemory() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)

	_, err = getOption(int32(fd), unix.SOL_SOCKET, unix.SO_MEMINFO, new([unix.SK_MEMINFO_VARS]uint32))
	return err
}

// getOption reads a socket option, and returns how many bytes of the value the kernel has filled.
func getOption[T any](fd int32, level, name uintptr, value *T) (filled uintptr, err error) {
	size := uint32(unsafe.Sizeof(*value))
	_, _, errno := unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), level, name, uintptr(unsafe.Pointer(value)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 {
		return 0, errno
	}
	return uintptr(size), nil
}

// refillTime is how long Progress.Window lasts beyond two round trips, so that the writer need not
// poll often.
const refillTime = 250 * time.Millisecond

// ProgressOf returns the progress of a TCP socket.
func ProgressOf(fd int32) Progress {
	var info unix.TCPInfo
	filled, err := getOption(fd, unix.IPPROTO_TCP, unix.TCP_INFO, &info)
	if err != nil || info.Segs_in == 0 { // Some sandboxes leave the counters empty.
		return Progress{}
	}
	p := Progress{
		IsKnown:      true,
		Acknowledged: info.Bytes_acked,
		// While the peer's window is closed, the kernel sends probes instead of data. The answers
		// to these probes count as acknowledgements, so both times are needed.
		Stalled:   time.Duration(max(info.Last_ack_recv, info.Last_data_sent)) * time.Millisecond,
		IsBlocked: info.Unacked == 0 && info.Notsent_bytes > 0 && info.Snd_wnd < info.Snd_mss && info.Probes <= 1,
	}
	if info.Unacked > 0 || info.Notsent_bytes > 0 {
		p.Unacknowledged = max(Unacknowledged(fd), 0)
	}

	switch {
	case info.Retransmits > 0: // The timeout doubles each time, so it equals the sum of all before.
		p.Silent = min(p.Stalled, time.Duration(info.Rto)*time.Microsecond)
	case info.Probes > 1:
		p.Silent = time.Duration(info.Last_ack_recv) * time.Millisecond
	}

	period := 2*time.Duration(min(info.Min_rtt, info.Rtt))*time.Microsecond + refillTime
	if p.Stalled < 2*period {
		p.Window = int64(float64(info.Delivery_rate) * period.Seconds())
	}
	if filled > unsafe.Offsetof(info.Snd_wnd) { // Linux has this field since version 5.4.
		p.Window = min(p.Window, int64(info.Snd_wnd))
	}
	return p
}

// DiscardAfter makes the kernel give up a socket's output once it has stalled for the duration d.
// If d is 0, closing the socket resets the connection. Errors are ignored, because the kernel's
// usual timeouts then apply.
func DiscardAfter(fd int32, d time.Duration) {
	if d == 0 {
		_ = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
		return
	}
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
}
