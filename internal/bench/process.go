package bench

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

// process is a running server under measurement: a node, a cluster, a peer or the baseline.
type process struct {
	Target          // where publishers push
	nodes  []Target // all nodes of a cluster, starting with the owner of all keys
	spread bool     // all nodes own keys, not only the first
	stop   func()
	// closed when the process has exited; nil if the measurement did not start it
	ended <-chan struct{}
}

// all returns the nodes of a cluster, or the single target.
func (p *process) all() []Target {
	if len(p.nodes) > 0 {
		return p.nodes
	}
	return []Target{p.Target}
}

// gone reports whether the process has exited by itself. It waits briefly, because connections
// break shortly before the exit is noticed.
func (p *process) gone() bool {
	select {
	case <-p.ended:
		return true
	case <-time.After(patience / 20):
		return false
	}
}

// startLimit is how long a server may take to start. A node may have to replay its log first.
const startLimit = time.Minute

// start runs binary and returns once it has printed the address of the listener named by last.
func start(ctx context.Context, last, binary string, args ...string) (*process, error) {
	cmd := exec.Command(binary, args...)
	said := &addresses{last: last, complete: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = said, os.Stderr
	ended, stop, err := launch(ctx, cmd)
	if err != nil {
		return nil, err
	}
	select {
	case <-said.complete:
	case <-ended:
	case <-time.After(startLimit):
	}
	target, ok := said.target()
	if !ok {
		stop()
		return nil, fmt.Errorf("%s: did not say where it listens", strings.Join(cmd.Args, " "))
	}
	target.PID = cmd.Process.Pid
	return &process{Target: target, stop: stop, ended: ended}, nil
}

// launch starts cmd. ended is closed when the process has exited. stop sends SIGTERM and waits for
// the exit. SIGTERM is also sent when ctx ends.
func launch(ctx context.Context, cmd *exec.Cmd) (ended <-chan struct{}, stop func(), err error) {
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
		case <-time.After(2 * patience):
			cmd.Process.Kill()
		}
		waiting.Wait()
	}
	return end, stop, nil
}

// addresses extracts listener addresses from output lines such as "  public 127.0.0.1:6969 …".
type addresses struct {
	last     string        // the listener that is printed last
	complete chan struct{} // closed once that listener has been printed

	mu   sync.Mutex
	text []byte
	done bool
}

func (a *addresses) Write(p []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.done {
		a.text = append(a.text, p...)
		if _, ok := a.of(a.last); ok {
			a.done = true
			close(a.complete)
		}
	}
	return len(p), nil
}

// of returns the address of a listener if its line is complete. The caller must hold a.mu.
func (a *addresses) of(kind string) (string, bool) {
	for line := range bytes.Lines(a.text) {
		fields := strings.Fields(string(line))
		if len(fields) >= 2 && fields[0] == kind && bytes.HasSuffix(line, []byte("\n")) {
			return fields[1], true
		}
	}
	return "", false
}

// target returns all addresses. ok is false if the last one has not been printed yet.
func (a *addresses) target() (t Target, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t.Public, _ = a.of("public")
	t.Admin, _ = a.of("admin")
	t.Ops, _ = a.of("ops")
	return t, a.done
}
