package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

// threadNamespacePath is the network namespace of the thread that opens it.
const threadNamespacePath = "/proc/thread-self/ns/net"

// namespace is an unnamed network namespace. It exists until it is closed and all its processes and
// sockets are gone.
type namespace struct {
	file *os.File // open handle of the namespace; never changed after unshare
	home *os.File // the original network namespace of the test process
}

// unshare creates an empty network namespace.
func unshare(home *os.File) (*namespace, error) {
	n := &namespace{home: home}
	err := runAndRestoreNamespace(home, func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("make a network namespace: %w%s", err, permissionHint(err))
		}
		n.file, err = os.Open(threadNamespacePath)
		return err
	})
	return n, err
}

func permissionHint(err error) string {
	if errors.Is(err, unix.EPERM) {
		return " (this needs root, in a container with CAP_SYS_ADMIN and CAP_NET_ADMIN)"
	}
	return ""
}

// do runs f on a thread in the namespace. Sockets and processes that f creates belong to the
// namespace. f may block. It must create them on its own goroutine, because other goroutines run
// outside the namespace.
func (n *namespace) do(f func() error) error {
	return runAndRestoreNamespace(n.home, func() error {
		if err := unix.Setns(int(n.file.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter a network namespace: %w%s", err, permissionHint(err))
		}
		return f()
	})
}

// runAndRestoreNamespace runs f, which may move its thread to another namespace, and then moves the
// thread back to the namespace given as home. If moving back fails, the thread stays locked so that
// no other goroutine runs in the wrong namespace.
func runAndRestoreNamespace(home *os.File, f func() error) error {
	runtime.LockOSThread()
	result := f()
	if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
		return errors.Join(result, fmt.Errorf("leave a network namespace: %w", err))
	}
	runtime.UnlockOSThread()
	return result
}

// run runs program in the namespace, with commands as its standard input.
func (n *namespace) run(commands string, program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Stdin = strings.NewReader(commands)
	var output strings.Builder
	cmd.Stdout, cmd.Stderr = &output, &output
	err := n.do(cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s\n%s", program, strings.Join(args, " "), err, strings.TrimSpace(output.String()), commands)
	}
	return nil
}

// ip runs iproute2 commands, one per line.
func (n *namespace) ip(commands string) error { return n.run(commands, "ip", "-batch", "-") }

// nft atomically replaces the lab's nftables rules in the namespace.
func (n *namespace) nft(rules string) error {
	return n.run("table inet lab\ndelete table inet lab\n"+rules, "nft", "-f", "-")
}

// path returns a path by which child processes can refer to the namespace.
func (n *namespace) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), n.file.Fd()) }

func (n *namespace) close() { n.file.Close() }
