package testkit

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// Node is a running gopush process.
type Node struct {
	T       *testing.T
	Cmd     *exec.Cmd
	Dir     string
	Stderr  *SyncBuffer
	Process *server.Process

	Public, Admin, Ops []string // the addresses of its listeners, by kind
}

// StartNode starts a node on free ports with a store in a new directory, and waits until it is
// ready. The node is killed when the test ends. The flags override the defaults of StartNodeWith.
func StartNode(t *testing.T, flags ...string) *Node {
	t.Helper()
	return StartNodeIn(t, t.TempDir(), flags...)
}

// StartNodeIn is like StartNode, but keeps the store in dir.
func StartNodeIn(t *testing.T, dir string, flags ...string) *Node {
	t.Helper()
	return StartNodeWith(t, dir, []string{BinaryPath()}, flags...)
}

// StartNodeWithFileLimit is like StartNode, but limits the number of file descriptors of the
// process.
func StartNodeWithFileLimit(t *testing.T, descriptors int, flags ...string) *Node {
	t.Helper()
	limited := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, descriptors)
	return StartNodeWith(t, t.TempDir(), []string{"sh", "-c", limited, BinaryPath()}, flags...)
}

// StartNodeWith starts a node with a store in dir, and waits until it is ready. The argument
// "program" is the command line of gopush, or of a wrapper that executes gopush.
func StartNodeWith(t *testing.T, dir string, program []string, flags ...string) *Node {
	t.Helper()
	args := []string{
		"--data", filepath.Join(dir, "data"), "--min-free-bytes", "0",
		"--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0",
	}
	n, ready := LaunchNode(t, dir, program, slices.Concat(args, timeoutFlags(flags), accessFlags(flags), flags)...)
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	return n
}

// LaunchNode is like StartNodeWith, but adds no default flags and does not wait. The returned
// function waits until the node is ready, or returns an error that says why it is not.
func LaunchNode(t *testing.T, dir string, program []string, flags ...string) (n *Node, ready func() error) {
	t.Helper()
	n = &Node{T: t, Dir: dir, Stderr: new(SyncBuffer)}
	args := append([]string{"serve"}, flags...)
	n.Cmd = exec.Command(program[0], append(program[1:], args...)...)
	// The tests' Redis servers save nothing, or do not wait for the disk. Older releases accept
	// such a server, and reject the setting.
	if !slices.ContainsFunc(program, func(path string) bool { return server.IsReleaseBefore(path, "0.13.0") }) {
		n.Cmd.Env = append(os.Environ(), "GOPUSH_REDIS_ALLOW_LOSS=true")
	}
	n.Cmd.Stderr = n.Stderr
	stdout, w := io.Pipe()
	n.Cmd.Stdout = w
	n.Process = server.Launch(t, n.Cmd)
	go func() {
		<-n.Process.Exited()
		w.Close()
	}()
	started := make(chan error, 1)
	go n.readOutput(stdout, started)
	t.Cleanup(n.cleanUp)
	return n, func() error {
		// A start has many steps, and each may wait for a disk that other tests keep busy.
		const timeout = 3 * WaitTimeout
		select {
		case err := <-started:
			if err != nil {
				err = fmt.Errorf("gopush %s: %w\n%s", strings.Join(args, " "), err, n.Stderr)
			}
			return err
		case <-time.After(timeout):
			return fmt.Errorf("gopush %s: not ready after %v\n%s", strings.Join(args, " "), timeout, n.Stderr)
		}
	}
}

// readOutput parses the listener addresses from the node's output. It sends nil on the channel
// ready when the node has started, or an error if the process exits before that.
func (n *Node) readOutput(stdout io.Reader, ready chan<- error) {
	lines := bufio.NewScanner(stdout)
	isReady := false
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		switch {
		case len(fields) > 1 && fields[0] == "public":
			n.Public = append(n.Public, fields[1])
		case len(fields) > 1 && fields[0] == "admin":
			n.Admin = append(n.Admin, fields[1])
		case len(fields) > 1 && fields[0] == "ops":
			n.Ops = append(n.Ops, fields[1])
		case !isReady && strings.HasPrefix(lines.Text(), "Try in another terminal"):
			isReady = true
			ready <- nil
		}
	}
	// The scanner stops at a line that is too long. Discard the remaining output, so that the
	// process does not block when it writes.
	_, _ = io.Copy(io.Discard, stdout)
	if !isReady {
		ready <- fmt.Errorf("exited: %v", n.Process.Wait())
	}
}

// Kill ends the node at once, as kill -9 does.
func (n *Node) Kill() { n.Process.Kill() }

// cleanUp kills the node at the end of its test. It fails the test if the node does not return to
// rest, or has reported a data race, a panic or a fatal error.
func (n *Node) cleanUp() {
	n.checkRest()
	n.Kill()
	for _, bug := range []string{"WARNING: DATA RACE", "panic: ", "fatal error: ", "handler has panicked"} {
		if strings.Contains(n.Stderr.String(), bug) {
			n.T.Errorf("the node's log:\n%s", n.Stderr)
			return
		}
	}
}

// Stop sends SIGTERM to the node, waits until it exits, and returns the result of exec.Cmd.Wait.
func (n *Node) Stop() error {
	n.T.Helper()
	err := n.Terminate()
	if errors.Is(err, errStillRunning) {
		n.T.Fatalf("%v\n%s", err, n.Stderr)
	}
	return err
}

var errStillRunning = fmt.Errorf("still running %v after SIGTERM", WaitTimeout)

// Terminate is like Stop, but returns a timeout as an error, so any goroutine may call it.
func (n *Node) Terminate() error {
	if err := n.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-n.Process.Exited():
		return n.Process.Wait()
	case <-time.After(WaitTimeout):
		return errStillRunning
	}
}

// Restart kills the node and starts a new one on the same store. The new node has new addresses.
func (n *Node) Restart(flags ...string) *Node {
	n.T.Helper()
	n.Kill()
	return StartNodeIn(n.T, n.Dir, flags...)
}

// PublicURL returns the URL of path on the first public listener.
func (n *Node) PublicURL(path string) string { return "http://" + n.Public[0] + path }

// AdminURL returns the URL of path on the first admin listener.
func (n *Node) AdminURL(path string) string { return "http://" + n.Admin[0] + path }

// OpsURL returns the URL of path on the first ops listener.
func (n *Node) OpsURL(path string) string { return "http://" + n.Ops[0] + path }

// WithT returns a copy of n that reports failures to the subtest t.
func (n *Node) WithT(t *testing.T) *Node {
	m := *n
	m.T = t
	return &m
}

// ForEachEngine runs test on a node of each connection engine, because all engines must behave
// alike. The quick run uses only the first engine.
func ForEachEngine(t *testing.T, flags []string, test func(t *testing.T, n *Node)) {
	t.Parallel()
	for _, engine := range Engines {
		t.Run(engine, func(t *testing.T) {
			if engine != Engines[0] {
				testenv.Slow(t)
			}
			t.Parallel()
			test(t, StartNode(t, append([]string{"--engine", engine}, flags...)...))
		})
	}
}

// Engines lists the connection engines that the tests run on. Only Linux has more than one.
var Engines = availableEngines()

func availableEngines() []string {
	if runtime.GOOS == "linux" {
		return []string{"epoll", "net"}
	}
	return []string{"net"}
}

// StartNodeWithRedis starts a node whose store is a new Redis server.
func StartNodeWithRedis(t *testing.T, flags ...string) *Node {
	t.Helper()
	return StartNode(t, append(flags, "--store", "redis", "--redis.address", server.StartRedis(t).Addr)...)
}

// Reload sends SIGHUP to n, and waits until the node logs the given text.
func (n *Node) Reload(want string) {
	n.T.Helper()
	before := len(n.Stderr.String())
	if err := n.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
		n.T.Fatal(err)
	}
	Eventually(n.T, fmt.Sprintf("%q after SIGHUP", want), func() bool {
		return strings.Contains(n.Stderr.String()[before:], want)
	})
}

// AwaitLog waits until the node's log contains all the texts. A node writes its log in the
// background, so a line may appear after the answer to the request that has caused it.
func (n *Node) AwaitLog(texts ...string) {
	n.T.Helper()
	for _, text := range texts {
		if !Poll(func() bool { return strings.Contains(n.Stderr.String(), text) }) {
			n.T.Fatalf("the log lacks %q:\n%s", text, n.Stderr)
		}
	}
}

// Drain sends a request for /v1/drain, and checks that the response has the given status.
func (n *Node) Drain(method string, status int) (v DrainStatus) {
	n.T.Helper()
	a := DoHTTP(n.T, method, n.AdminURL("/v1/drain"), "")
	if a.Status != status {
		n.T.Fatalf("%s /v1/drain answers %d %s, want %d", method, a.Status, a.Body, status)
	}
	if err := json.Unmarshal([]byte(a.Body), &v); err != nil {
		n.T.Fatalf("%s /v1/drain answers %s: %v", method, a.Body, err)
	}
	return v
}

// DrainStatus is the response of /v1/drain.
type DrainStatus struct {
	Phase       string
	Told        int
	Left        int
	Rate        int
	Connections int
}

// DrainAndWait starts a drain and waits until it is complete.
func (n *Node) DrainAndWait() DrainStatus {
	n.T.Helper()
	n.Drain("POST", http.StatusOK)
	var v DrainStatus
	Eventually(n.T, "the node is drained", func() bool {
		v = n.Drain("GET", http.StatusOK)
		return v.Phase == "drained"
	})
	return v
}
