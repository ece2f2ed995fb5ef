package gateway

import (
	"net"
	"os"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"gopush/internal/testkit"
)

// Every accepted socket has TCP_USER_TIMEOUT set. The kernel then detects a dead peer as quickly
// when data is unacknowledged as when the connection is idle.
func TestEveryAcceptedSocketHasAUserTimeout(t *testing.T) {
	t.Parallel()
	for _, engine := range []Engine{EngineEpoll, EngineNet} {
		g, _, _ := newTestGateway(t, engine)
		defer g.Run(canceledContext())
		ln, err := g.Listen(t.Context(), Public, "127.0.0.1:0", nil)
		if err != nil {
			t.Fatal(err)
		}
		c, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		fd := acceptedFrom(t, c, func() {
			if engine == EngineEpoll {
				g.loops[0].poll.wait(false)
				g.loops[0].turn()
			}
		})
		// The engine "net" sets the option in another goroutine, after it has accepted the socket.
		got := 0
		testkit.Poll(func() bool {
			got, err = unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
			return got != 0 || err != nil
		})
		if got != userTimeout*1000 || err != nil {
			t.Errorf("engine %v: TCP_USER_TIMEOUT = %d ms, %v, want %d", engine, got, err, userTimeout*1000)
		}
	}
}

// acceptedFrom returns the descriptor of this process's socket that is the other end of c. It calls
// the function "turn" until that socket has been accepted.
func acceptedFrom(t *testing.T, c net.Conn, turn func()) int {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); turn() {
		files, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			fd, _ := strconv.Atoi(f.Name())
			// Compare both ends, because connections to different servers may share a local port.
			if addressOf(fd, unix.Getpeername) == c.LocalAddr().String() && addressOf(fd, unix.Getsockname) == c.RemoteAddr().String() {
				return fd
			}
		}
	}
	t.Fatal("nothing was accepted")
	return -1
}

// addressOf returns the IPv4 address and port that the function "get" reports for fd, or "" if
// there is none.
func addressOf(fd int, get func(fd int) (unix.Sockaddr, error)) string {
	addr, err := get(fd)
	in4, isIPv4 := addr.(*unix.SockaddrInet4)
	if err != nil || !isIPv4 {
		return ""
	}
	return (&net.TCPAddr{IP: in4.Addr[:], Port: in4.Port}).String()
}
