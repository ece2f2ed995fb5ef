package testkit

import (
	"bufio"
	"bytes"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
)

// RunToEnd runs a program to its end and returns what it printed.
func RunToEnd(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	disableCacheFor(cmd)
	printed := new(SyncBuffer)
	cmd.Stdout, cmd.Stderr = printed, printed
	err := cmd.Start()
	if err == nil {
		defer killLater(cmd).Stop()
		err = cmd.Wait()
	}
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, printed)
	}
	return printed.String()
}

// disableCacheFor keeps the result of the tests from being cached if cmd is another program than
// gopush. The go command would not notice a change of the files that such a program reads.
func disableCacheFor(cmd *exec.Cmd) {
	if filepath.Base(cmd.Path) != "gopush" {
		testenv.DisableCache()
	}
}

// killLater kills cmd after a timeout, unless the caller stops the returned timer first. On a busy
// machine, a program that needs some seconds of processor time can take a minute.
func killLater(cmd *exec.Cmd) *time.Timer {
	return time.AfterFunc(9*WaitTimeout, func() { killProcessGroup(cmd) })
}

// Process is a program that runs until it is killed.
type Process struct {
	t      *testing.T
	cmd    *exec.Cmd
	lines  *bufio.Scanner
	stderr *SyncBuffer
}

// StartProcess starts cmd, and kills its process group when the test ends. The caller must have
// passed cmd to SetProcessGroup.
func StartProcess(t *testing.T, cmd *exec.Cmd) *Process {
	t.Helper()
	disableCacheFor(cmd)
	r := &Process{t: t, cmd: cmd, stderr: new(SyncBuffer)}
	stdout, err := cmd.StdoutPipe()
	cmd.Stderr = r.stderr
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	r.lines = bufio.NewScanner(stdout)
	t.Cleanup(r.Kill)
	return r
}

// Expect checks that the next lines of output are exactly the given lines. In these lines, "ID"
// matches any message ID.
func (r *Process) Expect(lines ...string) {
	r.t.Helper()
	defer killLater(r.cmd).Stop()
	for _, want := range lines {
		if !r.lines.Scan() || WithoutIDs(r.lines.Text()) != want {
			r.t.Fatalf("%v printed %q, want %q; stderr:\n%s", r.cmd, r.lines.Text(), want, r.stderr)
		}
	}
}

// Await reads the output until it has seen each of the given lines, in order.
func (r *Process) Await(lines ...string) {
	r.t.Helper()
	defer killLater(r.cmd).Stop()
	var seen []string
	for _, want := range lines {
		for {
			if !r.lines.Scan() {
				r.t.Fatalf("%v did not print %q, but\n%s\nstderr:\n%s", r.cmd, want, strings.Join(seen, "\n"), r.stderr)
			}
			seen = append(seen, r.lines.Text())
			if r.lines.Text() == want {
				break
			}
		}
	}
}

// MessageIDPattern matches a message ID, written either as MILLISECONDS-SEQUENCE or as a single
// number.
var MessageIDPattern = regexp.MustCompile(`\b(\d{13}-\d{1,4}|\d{17})\b`)

// WithoutIDs replaces each message ID in text with "ID".
func WithoutIDs(text string) string { return MessageIDPattern.ReplaceAllString(text, "ID") }

// Kill ends the program and its children as kill -9 does.
func (r *Process) Kill() {
	killProcessGroup(r.cmd)
	_ = r.cmd.Wait()
}

// AwaitSubstring reads the output until a line contains text.
func (r *Process) AwaitSubstring(text string) {
	r.t.Helper()
	defer killLater(r.cmd).Stop()
	for r.lines.Scan() {
		if strings.Contains(r.lines.Text(), text) {
			return
		}
	}
	r.t.Errorf("%v has not printed %q; stderr:\n%s", r.cmd, text, r.stderr)
}

// SyncBuffer collects the output of a process. It is safe for concurrent use.
type SyncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *SyncBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *SyncBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
