//go:build !linux

package testenv

import (
	"math/rand/v2"
	"net"
	"strconv"
)

// These ports lie below the range from which macOS, Windows and Linux assign ports by default.
const (
	firstPort = 20000
	portCount = 12000
)

// ReserveAddress is like FreeAddress, for a server that outlives a test. The port is reserved until
// release is called.
//
// This system cannot reserve a TCP port for another process. So the port is one that the system
// does not assign by itself, and a UDP socket with the same number keeps other tests from taking it.
func ReserveAddress() (addr string, release func(), err error) {
	for range 100 {
		addr = net.JoinHostPort("127.0.0.1", strconv.Itoa(firstPort+rand.N(portCount)))
		release, err = reserve(addr)
		if err == nil {
			return addr, release, nil
		}
	}
	return "", nil, err
}

func reserve(addr string) (release func(), err error) {
	lock, err := net.ListenPacket("udp", addr)
	if err != nil {
		return nil, err
	}
	// Check the port by dialling, not by listening. A child process that is just being started
	// could inherit the listener and keep the port in use.
	if c, err := net.Dial("tcp", addr); err == nil {
		c.Close()
		lock.Close()
		return nil, &net.AddrError{Err: "another program listens there", Addr: addr}
	}
	return func() { lock.Close() }, nil
}
