package measure

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// process is a running server under measurement: a node, a cluster or a peer.
type process struct {
	Target              // the server or cluster node that receives the pushes
	nodes      []Target // all nodes of a cluster, starting with the owner of all keys
	allOwnKeys bool     // all nodes own keys, not only the first
	stop       func()
	// closed when the process has exited; nil if the measurement did not start it
	exited <-chan struct{}
}

// targets returns the nodes of a cluster, or the single target.
func (p *process) targets() []Target {
	if len(p.nodes) > 0 {
		return p.nodes
	}
	return []Target{p.Target}
}

// hasExited reports whether the process has exited by itself. It waits briefly, because connections
// break shortly before the exit is noticed.
func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	case <-time.After(replyTimeout / 20):
		return false
	}
}

// startTimeout is how long a server may take to start. A node may have to replay its log first.
const startTimeout = time.Minute

// start runs binary and returns once the process has printed the addresses of its listeners. The
// parameter "last" names the listener that is printed last, such as "ops".
func start(ctx context.Context, last, binary string, args ...string) (*process, error) {
	cmd := exec.Command(binary, args...)
	scanner := &addressScanner{last: last, complete: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = scanner, os.Stderr
	exited, stop, err := Launch(ctx, cmd)
	if err != nil {
		return nil, err
	}
	select {
	case <-scanner.complete:
	case <-exited:
	case <-time.After(startTimeout):
	}
	target, ok := scanner.target()
	if !ok {
		stop()
		return nil, fmt.Errorf("%s: did not say where it listens", strings.Join(cmd.Args, " "))
	}
	target.PID = cmd.Process.Pid
	return &process{Target: target, stop: stop, exited: exited}, nil
}

// Launch starts cmd. The channel exited is closed when the process has exited. The function "stop"
// sends SIGTERM and waits for the exit. SIGTERM is also sent when ctx ends.
func Launch(ctx context.Context, cmd *exec.Cmd) (exited <-chan struct{}, stop func(), err error) {
	if err := cmd.Start(); err != nil {
		return nil, nil, err
	}
	end := make(chan struct{})
	var waiting sync.WaitGroup
	waiting.Go(func() {
		cmd.Wait()
		close(end)
	})
	terminate := func() { cmd.Process.Signal(syscall.SIGTERM) }
	left := context.AfterFunc(ctx, terminate)
	stop = func() {
		left()
		terminate()
		select {
		case <-end:
		case <-time.After(2 * replyTimeout):
			cmd.Process.Kill()
		}
		waiting.Wait()
	}
	return end, stop, nil
}

// addressScanner extracts listener addresses from output lines such as "  public 127.0.0.1:6969 …".
type addressScanner struct {
	last     string        // the listener that is printed last
	complete chan struct{} // closed once the address of the last listener has been printed

	mu   sync.Mutex
	text []byte
	done bool
}

func (a *addressScanner) Write(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.done {
		a.text = append(a.text, p...)
		if _, ok := a.find(a.last); ok {
			a.done = true
			close(a.complete)
		}
	}
	return len(p), nil
}

// find returns the address of a listener if its line is complete. The caller must hold a.mu.
func (a *addressScanner) find(kind string) (string, bool) {
	for line := range bytes.Lines(a.text) {
		fields := strings.Fields(string(line))
		if len(fields) >= 2 && fields[0] == kind && bytes.HasSuffix(line, []byte("\n")) {
			return fields[1], true
		}
	}
	return "", false
}

// target returns all addresses. ok is false if the last one has not been printed yet.
func (a *addressScanner) target() (t Target, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t.Public, _ = a.find("public")
	t.Admin, _ = a.find("admin")
	t.Ops, _ = a.find("ops")
	return t, a.done
}

// startInTempDir calls start with a new directory, whose name begins with prefix. The directory is
// removed when the process is stopped, or if it does not start.
func startInTempDir(prefix string, start func(dir string) (*process, error)) (*process, error) {
	dir, err := os.MkdirTemp("", prefix)
	if err != nil {
		return nil, err
	}
	p, err := start(dir)
	if err != nil {
		os.RemoveAll(dir)
		return nil, err
	}
	stop := p.stop
	p.stop = func() {
		stop()
		os.RemoveAll(dir)
	}
	return p, nil
}
