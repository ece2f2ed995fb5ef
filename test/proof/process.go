package proof

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"
)

// startTime is how long a process may take to be ready.
const startTime = 60 * time.Second

// restartPause is the delay before restarting a process that exited during startup.
const restartPause = 200 * time.Millisecond

// Process is a program that can be killed, paused, and restarted with the same command. Several
// faults may call its methods concurrently and in any order.
type Process struct {
	Name    string                      // "n1", "store", "registry"
	Command func() *exec.Cmd            // returns the command to run; Start redirects its output
	Ready   func(context.Context) error // checks readiness once; nil means always ready
	Log     string                      // file that its output is appended to

	mu     sync.Mutex
	cmd    *exec.Cmd     // nil until the first start
	ended  chan struct{} // closed when cmd has exited
	halted bool
}

// Start starts the process unless it is running, and waits until it is ready. Like a supervisor, it
// restarts a process that exits meanwhile, because a dependency may be temporarily unreachable.
func (p *Process) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	for {
		if err := p.launch(); err != nil {
			return fmt.Errorf("start %s: %w", p.Name, err)
		}
		err := p.AwaitReady(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("start %s: %w; its output is in %s:\n%s", p.Name, err, p.Log, p.tail())
		}
		pause(ctx, restartPause)
	}
}

// launch starts the process unless it runs.
func (p *Process) launch() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running() {
		return nil
	}
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // The child process has its own descriptor.
	cmd, ended := p.Command(), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	withParent(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd, p.ended, p.halted = cmd, ended, false
	go func() { // ends when the process exits, which Kill waits for
		cmd.Wait()
		close(ended)
	}()
	return nil
}

// AwaitReady waits until the process is ready, or has ended.
func (p *Process) AwaitReady(ctx context.Context) error {
	for p.Ready != nil {
		err := p.Ready(ctx)
		if err == nil {
			return nil
		}
		if !p.Running() {
			return fmt.Errorf("it ended: %w", err)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

// Running reports whether the process exists, even if it is paused.
func (p *Process) Running() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.running()
}

// PID returns the process ID, or 0 if the process is not running.
func (p *Process) PID() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.running() {
		return 0
	}
	return p.cmd.Process.Pid
}

func (p *Process) running() bool {
	if p.cmd == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Kill sends SIGKILL and waits until the process has exited. It does nothing if the process is not
// running.
func (p *Process) Kill() {
	p.mu.Lock()
	cmd, ended := p.cmd, p.ended
	p.mu.Unlock()
	if cmd == nil {
		return
	}
	cmd.Process.Kill()
	<-ended
}

// Terminate sends SIGTERM and waits until the process has exited or ctx ends.
func (p *Process) Terminate(ctx context.Context) error {
	p.mu.Lock()
	cmd, ended := p.cmd, p.ended
	p.mu.Unlock()
	if cmd == nil {
		return nil
	}
	if err := terminate(cmd.Process); err != nil && p.Running() {
		return fmt.Errorf("terminate %s: %w", p.Name, err)
	}
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s is still there after SIGTERM: %w", p.Name, ctx.Err())
	}
}

// Halt pauses the process to simulate a hanging machine. Its connections stay open.
func (p *Process) Halt() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.running() {
		return nil
	}
	p.halted = true
	return halt(p.cmd.Process)
}

// Proceed continues a process that Halt has paused.
func (p *Process) Proceed() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.running() || !p.halted {
		return nil
	}
	p.halted = false
	return proceed(p.cmd.Process)
}

// Bug returns the first part of a data race report, panic or fatal error in the process's log, or
// "" if there is none.
func (p *Process) Bug() string {
	said, err := os.ReadFile(p.Log)
	if err != nil {
		return ""
	}
	for _, bug := range []string{"WARNING: DATA RACE", "panic: ", "fatal error: "} {
		if i := bytes.Index(said, []byte(bug)); i >= 0 {
			return string(said[i:min(len(said), i+8<<10)])
		}
	}
	return ""
}

// tail returns the end of the process's log.
func (p *Process) tail() string {
	said, _ := os.ReadFile(p.Log)
	return string(said[max(0, len(said)-4<<10):])
}
