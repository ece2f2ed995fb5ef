package demo

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

const (
	startTimeout = 30 * time.Second // time within which a node must print its addresses
	// maxRestarts is the number of attempts to restart a node. A restart can fail, because an outgoing
	// connection on this machine may have taken the node's port while it was down.
	maxRestarts  = 10
	restartPause = 100 * time.Millisecond
)

// node is a gopush node that runs as a child process. Only the goroutine of Run calls its methods.
type node struct {
	command []string // command line, without the addresses
	public  string   // address for clients; unknown before the first start
	admin   string   // address for backends

	process *exec.Cmd      // most recent process; nil before the first start
	output  sync.WaitGroup // waits until the process has exited and its output is read

	restartResult chan error    // receives the result of a restart; nil if none is in progress
	downtime      time.Duration // time from the kill until the node listened again; 0 before the kill
}

// newNode returns a node that can store a text with the given number of lines. The flags are passed
// to the node.
func newNode(command []string, store, data string, lines int, flags ...string) *node {
	return &node{command: slices.Concat(command, []string{
		"serve", "--config=", // The node must not read ./gopush.toml.
		"--store", store, "--data", data, "--log-level", "warn", "--ops", "127.0.0.1:0",
		// A client that is offline for the whole text must still find all lines.
		"--max-stored-per-key", strconv.Itoa(max(1000, lines)),
	}, flags)}
}

func (n *node) pid() int { return n.process.Process.Pid }

// start starts the process and waits until it listens. The node reuses its previous addresses, if
// it has any, and otherwise picks free ports.
func (n *node) start(ctx context.Context) error {
	addrs, err := n.launch()
	if err != nil {
		return fmt.Errorf("start a node: %w", err)
	}
	timeout := time.NewTimer(startTimeout)
	defer timeout.Stop()
	select {
	case at, ok := <-addrs:
		if !ok {
			return errors.New("start a node: it ended before it listened; what it says stands above")
		}
		n.public, n.admin = at[0], at[1]
		return nil
	case <-timeout.C:
		return fmt.Errorf("start a node: it did not listen within %v", startTimeout)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// launch starts the process. The returned channel receives the public and admin addresses when the
// process prints them, and is closed when the process exits.
func (n *node) launch() (<-chan [2]string, error) {
	args := slices.Concat(n.command[1:], []string{
		"--public", cmp.Or(n.public, "127.0.0.1:0"), "--admin", cmp.Or(n.admin, "127.0.0.1:0"),
	})
	process := exec.Command(n.command[0], args...)
	process.Env = withoutSettings(os.Environ())
	process.Stderr = os.Stderr
	killWithParent(process)
	stdout, err := process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := process.Start(); err != nil {
		return nil, err
	}
	n.process = process
	addrs := make(chan [2]string, 1)
	n.output.Go(func() {
		scanAddresses(stdout, addrs)
		process.Wait() // The exit status does not matter, because the node is always killed.
		close(addrs)
	})
	return addrs, nil
}

// withoutSettings removes the GOPUSH_ variables, so that the node runs with default settings.
func withoutSettings(environ []string) []string {
	return slices.DeleteFunc(environ, func(v string) bool { return strings.HasPrefix(v, "GOPUSH_") })
}

// scanAddresses scans the output of a node for its addresses and sends them to addrs. It then
// discards the remaining output.
func scanAddresses(stdout io.Reader, addrs chan<- [2]string) {
	var at [2]string
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) < 2 {
			continue
		}
		i := slices.Index([]string{"public", "admin"}, fields[0])
		if i < 0 || at[i] != "" {
			continue
		}
		at[i] = fields[1]
		if at[0] != "" && at[1] != "" {
			addrs <- at
		}
	}
}

// kill ends the process immediately, as kill -9 does, and waits for it to exit.
func (n *node) kill() {
	if n.process != nil {
		// The error is ignored, because it only means that the process has already exited.
		n.process.Process.Kill()
	}
	n.output.Wait()
}

// crash kills the node in the background and restarts it with the same addresses and data. Call
// waitForRestart afterwards.
func (n *node) crash(ctx context.Context) {
	n.restartResult = make(chan error, 1)
	go func() { // waitForRestart and close wait for the result of this goroutine.
		start := time.Now()
		n.kill()
		err := n.restart(ctx)
		n.downtime = time.Since(start)
		n.restartResult <- err
	}()
}

func (n *node) restart(ctx context.Context) (err error) {
	for range maxRestarts {
		err = n.start(ctx)
		if err == nil || ctx.Err() != nil {
			return err
		}
		n.kill()
		if err := sleep.For(ctx, restartPause); err != nil {
			return err
		}
	}
	return err
}

// isRestarting reports whether crash was called and waitForRestart has not been called since.
func (n *node) isRestarting() bool { return n.restartResult != nil }

// waitForRestart waits for the restart after a crash, if there was one, and returns its error.
func (n *node) waitForRestart() error {
	if n.restartResult == nil {
		return nil
	}
	err := <-n.restartResult
	n.restartResult = nil
	return err
}

// close stops the process permanently. If a restart is in progress, the caller must first cancel
// the context that it passed to crash.
func (n *node) close() {
	n.waitForRestart() // It does not matter whether the restart succeeded.
	n.kill()
}
