package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"gopush/internal/base/sleep"
)

const (
	// startTimeout is how long a process may take to become ready.
	startTimeout = 60 * time.Second
	// pollInterval is the time between two readiness checks.
	pollInterval = 10 * time.Millisecond
	// restartDelay is the delay before restarting a process that exited during startup.
	restartDelay = 200 * time.Millisecond
)

// Process is a program that can be killed, paused, and restarted with the same command. Its methods
// may be called concurrently and in any order. On Linux, the kernel kills the program if the test
// binary exits first.
type Process struct {
	// Name identifies the process in errors.
	Name string
	// Command returns a new command for each start. If the command's Stdout or Stderr is nil, that
	// stream is collected for Output. Do not use StdoutPipe or StderrPipe, which lose the end of
	// the output when the process exits.
	Command func() *exec.Cmd
	// Ready checks once whether the process is ready. If Ready is nil, the process always counts as
	// ready.
	Ready func(context.Context) error
	// Log is the file that the output is appended to. If it is empty, the output stays in memory.
	Log string

	// isPostgres means that the program has child processes, which Kill, Pause and Resume include,
	// and that its main process needs SIGQUIT instead of SIGKILL to release its shared memory.
	isPostgres bool

	output lockedBuffer

	mu   sync.Mutex
	last *run // nil until the first start
}

// run is one execution of a Process, from its start to its exit.
type run struct {
	cmd    *exec.Cmd
	exited chan struct{}
	err    error // the result of cmd.Wait; valid once exited is closed
}

// Launch starts cmd and kills it when the test ends. The process cannot be restarted.
func Launch(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	p := &Process{Name: filepath.Base(cmd.Path), Command: func() *exec.Cmd { return cmd }}
	if err := p.launch(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p
}

// Start starts the process unless it is running, and waits until it is ready. It returns an error
// if the process exits first, or is not ready by the deadline of ctx, by default within a minute.
func (p *Process) Start(ctx context.Context) error { return p.start(ctx, false) }

// StartWithRetries is like Start, but restarts a process that exits before it is ready, as a
// supervisor does. Use it when a dependency of the process may be temporarily unreachable.
func (p *Process) StartWithRetries(ctx context.Context) error { return p.start(ctx, true) }

// withDefaultTimeout limits ctx to startTimeout, unless ctx already has a deadline.
func withDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, startTimeout)
}

func (p *Process) start(ctx context.Context, retry bool) error {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	for {
		if err := p.launch(); err != nil {
			return err
		}
		err := p.WaitReady(ctx)
		if err == nil {
			return nil
		}
		if !retry || sleep.For(ctx, restartDelay) != nil {
			output := p.Output()
			return fmt.Errorf("start %s: %w; its output ends with:\n%s", p.Name, err, output[max(0, len(output)-4<<10):])
		}
	}
}

// launch starts the process unless it is running.
func (p *Process) launch() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.last.isRunning() {
		return nil
	}
	var output io.Writer = &p.output
	if p.Log != "" {
		log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return fmt.Errorf("start %s: %w", p.Name, err)
		}
		defer log.Close() // The child process has its own descriptor.
		output = log
	}
	cmd := p.Command()
	if cmd.Stdout == nil {
		cmd.Stdout = output
	}
	if cmd.Stderr == nil {
		cmd.Stderr = output
	}
	killWithParent(cmd, p.killSignal())
	r, err := startRun(cmd)
	if err != nil {
		return fmt.Errorf("start %s: %w", p.Name, err)
	}
	p.last = r
	return nil
}

// startRun starts cmd and a goroutine that waits for it to exit.
func startRun(cmd *exec.Cmd) (*run, error) {
	r := &run{cmd: cmd, exited: make(chan struct{})}
	started := make(chan error)
	go func() {
		// Linux kills the child when the thread that started it exits. Reserve this thread until
		// the child has exited. Otherwise another goroutine could lock the thread and return, which
		// would end the thread.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			r.err = cmd.Wait()
		}
		close(r.exited)
	}()
	return r, <-started
}

func (r *run) isRunning() bool {
	if r == nil {
		return false
	}
	select {
	case <-r.exited:
		return false
	default:
		return true
	}
}

func (p *Process) lastRun() *run {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last
}

// WaitReady waits until the process is ready. It returns an error if the process exits or ctx ends
// first.
func (p *Process) WaitReady(ctx context.Context) error {
	for p.Ready != nil {
		err := p.Ready(ctx)
		if err == nil {
			return nil
		}
		if !p.Running() {
			return fmt.Errorf("the process exited: %w", err)
		}
		if sleep.For(ctx, pollInterval) != nil {
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
	return nil
}

// Running reports whether the process exists, even if it is paused.
func (p *Process) Running() bool { return p.lastRun().isRunning() }

// PID returns the process ID, or 0 if the process is not running.
func (p *Process) PID() int {
	if r := p.lastRun(); r.isRunning() {
		return r.cmd.Process.Pid
	}
	return 0
}

// Exited returns a channel that is closed when the process has exited and all its output has been
// written. The process must have been started.
func (p *Process) Exited() <-chan struct{} { return p.lastRun().exited }

// Wait waits until the process has exited, and returns the result of exec.Cmd.Wait. The process
// must have been started.
func (p *Process) Wait() error {
	r := p.lastRun()
	<-r.exited
	return r.err
}

// Signal sends sig to the process. It does nothing if the process is not running.
func (p *Process) Signal(sig os.Signal) error {
	r := p.lastRun()
	if r == nil {
		return nil
	}
	if err := r.cmd.Process.Signal(sig); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("signal %s: %w", p.Name, err)
	}
	return nil
}

// Kill sends SIGKILL and waits until the process has exited. It does nothing if the process is not
// running.
func (p *Process) Kill() {
	if r := p.lastRun(); r != nil {
		if p.isPostgres {
			p.killPostgres()
		} else {
			_ = r.cmd.Process.Kill() // An error means that the process has already exited.
		}
		<-r.exited
	}
}

func (p *Process) killSignal() syscall.Signal {
	if p.isPostgres {
		return syscall.SIGQUIT
	}
	return syscall.SIGKILL
}

// Terminate sends SIGTERM and waits until the process has exited or ctx ends. It does not report
// the exit status; Wait does.
func (p *Process) Terminate(ctx context.Context) error {
	r := p.lastRun()
	if r == nil {
		return nil
	}
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-r.exited:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s is still running after SIGTERM: %w", p.Name, ctx.Err())
	}
}

// Output returns the output that all runs of the process have written so far.
func (p *Process) Output() string {
	if p.Log == "" {
		return p.output.String()
	}
	output, _ := os.ReadFile(p.Log) // The file is missing before the first start.
	return string(output)
}

// CrashReport returns the first 8 KiB of a data race report, panic or fatal error in the output, or
// "" if there is none.
func (p *Process) CrashReport() string {
	output := p.Output()
	for _, marker := range []string{"WARNING: DATA RACE", "panic: ", "fatal error: "} {
		if i := strings.Index(output, marker); i >= 0 {
			return output[i:min(len(output), i+8<<10)]
		}
	}
	return ""
}

// lockedBuffer is a buffer that is safe for concurrent use.
type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
