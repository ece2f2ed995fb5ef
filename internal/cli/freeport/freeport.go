// Package freeport chooses ports for child processes whose addresses must be known before they
// start.
package freeport

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
)

// The ports lie below the ephemeral range, so that outgoing connections do not take them.
const firstPort, portCount = 10_000, 20_000

// Reserve returns count unused TCP addresses on 127.0.0.1. Until the caller calls release, no other
// call returns them, not even in another process. An unrelated program can still take them.
func Reserve(count int) (addrs []string, release func(), err error) {
	var locks []io.Closer
	release = func() {
		for _, lock := range locks {
			lock.Close()
		}
	}

	for range count {
		addr, lock, err := lockAny()
		if err != nil {
			release()
			return nil, nil, fmt.Errorf("find a free port: %w", err)
		}
		addrs = append(addrs, addr)
		locks = append(locks, lock)
	}
	return addrs, release, nil
}

// lockAny tries random ports until it has locked one.
func lockAny() (addr string, lock io.Closer, err error) {
	for range 100 {
		addr = fmt.Sprintf("127.0.0.1:%d", firstPort+rand.N(portCount))
		lock, err = lockIfUnused(addr)
		if err == nil {
			return addr, lock, nil
		}
	}
	return "", nil, err
}

// lockIfUnused locks a TCP address. The lock is a UDP socket with the same port number, which does
// not keep the server from listening.
func lockIfUnused(addr string) (io.Closer, error) {
	lock, err := net.ListenPacket("udp", addr)
	if err != nil {
		return nil, err
	}

	if err := Check(addr); err != nil {
		lock.Close()
		return nil, err
	}
	return lock, nil
}

// Check returns an error if a server cannot listen on the TCP address.
func Check(addr string) error {
	// A process that is forked during the check would inherit the listener, and keep the port in
	// use until it executes its program. On macOS, net.Listen takes the same lock, so holding it
	// there could deadlock.
	if runtime.GOOS == "linux" {
		finishPidfdCheck()
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}

	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	return l.Close()
}

// finishPidfdCheck waits until package os has tested for pidfd support, and starts that test if
// necessary. The test runs once per process, and forks without holding syscall.ForkLock.
var finishPidfdCheck = sync.OnceFunc(func() {
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		self.Release()
	}
})
