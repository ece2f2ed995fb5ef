//go:build linux

// Command million is the first process of the virtual machine that "make bench-million" starts. It
// starts a node, subscribes each of COUNT connections to its own key, prints the memory, and pushes
// to a sample of the keys. The virtual machine has its own limit on open files, so the host needs
// neither root nor a raised limit. Its processor is emulated, so times mean nothing.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	batchSize       = 500   // connections that subscribe concurrently
	sampleSize      = 1000  // subscribers that get a message
	portsPerAddress = 20000 // connections from each loopback address
	subscriberPort  = 6969
	adminURL        = "http://127.0.0.1:6970"
)

func main() {
	if os.Getpid() != 1 {
		fmt.Fprintln(os.Stderr, `million only runs in the virtual machine of "make bench-million"`)
		os.Exit(2)
	}
	if err := run(); err != nil {
		fmt.Println("FAIL:", err)
	}
	unix.IoctlSetInt(1, unix.TCSBRK, 1) // This waits until the output has left the serial port.
	unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
}

func run() error {
	count, err := strconv.Atoi(os.Getenv("COUNT"))
	if err != nil || count <= 0 || count%sampleSize != 0 {
		return fmt.Errorf("COUNT is %q, want a multiple of %d", os.Getenv("COUNT"), sampleSize)
	}
	if err := prepareSystem(count); err != nil {
		return fmt.Errorf("prepare the system: %w", err)
	}
	pid, err := startNode()
	if err != nil {
		return fmt.Errorf("start the node: %w", err)
	}
	status := fmt.Sprintf("/proc/%d/status", pid)
	nodeBefore, kernelBefore := readBytes(status, "VmRSS"), readBytes("/proc/meminfo", "Slab")

	var sockets []int
	for len(sockets) < count {
		batch, err := subscribe(len(sockets))
		if err != nil {
			return fmt.Errorf("after %d subscribers: %w", len(sockets), err)
		}
		if sockets = append(sockets, batch...); len(sockets)%50000 == 0 {
			fmt.Println(len(sockets), "subscribers")
		}
	}

	for n := 0; n < count; n += count / sampleSize {
		if err := deliver(n, sockets[n]); err != nil {
			return fmt.Errorf("deliver to subscriber %d: %w", n, err)
		}
	}
	if err := checkConnected(sockets); err != nil {
		return err
	}

	// The kernel holds both ends of each connection, and a real server has only one of them.
	node, kernel := readBytes(status, "VmRSS"), (readBytes("/proc/meminfo", "Slab")-kernelBefore)/2
	fmt.Printf("node: %d MiB, or %d bytes for each subscriber\n", node>>20, (node-nodeBefore)/count)
	fmt.Printf("kernel: %d MiB, or %d bytes for each subscriber\n", kernel>>20, kernel/count)
	fmt.Printf("ok: %d subscribers are connected, and a sample of %d got their messages\n", count, sampleSize)
	return nil
}

// prepareSystem mounts the file systems, turns on the loopback interface, and allows enough open
// files for count connections.
func prepareSystem(count int) error {
	for dir, kind := range map[string]string{"/dev": "devtmpfs", "/proc": "proc", "/sys": "sysfs", "/tmp": "tmpfs"} {
		if err := unix.Mount(kind, dir, kind, 0, ""); err != nil {
			return err
		}
	}

	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	loopback, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	loopback.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback); err != nil {
		return err
	}

	if err := os.WriteFile("/proc/sys/fs/file-max", fmt.Append(nil, 4*count), 0); err != nil {
		return err
	}
	return unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 1 << 20, Max: 1 << 20})
}

// startNode starts a node, waits until it is ready, and returns its process ID. The node has its
// default settings, apart from two timeouts that are too short for an emulated processor.
func startNode() (int, error) {
	node := exec.Command("/gopush", "serve", "--data=/tmp/data", "--first-packet-timeout=10m", "--store-timeout=20s", "--log-level=warn")
	node.Stderr = os.Stderr
	if err := node.Start(); err != nil {
		return 0, err
	}
	for range 300 {
		time.Sleep(time.Second)
		if response, err := http.Get("http://127.0.0.1:6971/readyz"); err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return node.Process.Pid, nil
			}
		}
	}
	return 0, errors.New("not ready after five minutes")
}

func keyOf(n int) string { return fmt.Sprintf("k%07d", n) }

// subscribe connects the batch of subscribers that begins with the number first, and returns their
// sockets when the node has confirmed each subscription.
func subscribe(first int) (sockets []int, err error) {
	for n := first; n < first+batchSize; n++ {
		socket, err := connect(n)
		if err != nil {
			return nil, fmt.Errorf("connect: %w", err)
		}
		// The heartbeat interval is longer than the run.
		command := fmt.Appendf(nil, "*3\r\n$3\r\nsub\r\n$8\r\n%s\r\n$5\r\n20000\r\n", keyOf(n))
		if _, err := unix.Write(socket, command); err != nil {
			return nil, fmt.Errorf("subscribe: %w", err)
		}
		sockets = append(sockets, socket)
	}

	for _, socket := range sockets {
		if err := expect(socket, "+h"); err != nil {
			return nil, fmt.Errorf("subscribe: %w", err)
		}
	}
	return sockets, nil
}

// connect opens the connection with the number n. It chooses the local port itself, because the
// kernel's search for a free one gets slow.
func connect(n int) (int, error) {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		return 0, err
	}
	local := &unix.SockaddrInet4{Addr: [4]byte{127, 0, 1, byte(1 + n/portsPerAddress)}, Port: 10000 + n%portsPerAddress}
	if err := unix.Bind(socket, local); err != nil {
		return 0, err
	}
	return socket, unix.Connect(socket, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: subscriberPort})
}

// deliver pushes a stored message to the key of subscriber n, and reads it from the socket.
func deliver(n, socket int) error {
	payload := "for " + keyOf(n)
	response, err := http.Post(adminURL+"/v1/push/"+keyOf(n), "text/plain", strings.NewReader(payload))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return expect(socket, payload)
}

// expect returns an error unless the next data on the socket contains want.
func expect(socket int, want string) error {
	var buffer [256]byte
	n, err := unix.Read(socket, buffer[:])
	if err != nil {
		return err
	}
	if !bytes.Contains(buffer[:n], []byte(want)) {
		return fmt.Errorf("got %q, want %q", buffer[:n], want)
	}
	return nil
}

// checkConnected returns an error if the node has closed a socket, or has sent it unexpected data.
func checkConnected(sockets []int) error {
	var buffer [256]byte
	for n, socket := range sockets {
		size, _, err := unix.Recvfrom(socket, buffer[:], unix.MSG_DONTWAIT)
		if err != unix.EAGAIN {
			return fmt.Errorf("subscriber %d: got %q and the error %v, want silence", n, buffer[:max(size, 0)], err)
		}
	}
	return nil
}

// readBytes returns a size from a file such as /proc/meminfo.
func readBytes(file, name string) int {
	text, _ := os.ReadFile(file)
	_, rest, _ := strings.Cut(string(text), name+":")
	var kB int
	fmt.Sscan(rest, &kB)
	return kB << 10
}
