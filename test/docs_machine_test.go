package test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/testenv"
)

// sandbox runs commands of the manual as they are printed, on the default ports, in a network
// namespace of its own.
type sandbox struct {
	t *testing.T
	// dir is the working directory of commands. It contains bin/gopush, like the repository after
	// "make build".
	dir    string
	prefix []string // the command prefix that enters the namespace
}

func newSandbox(t *testing.T) *sandbox {
	t.Helper()
	m := &sandbox{t: t, dir: t.TempDir()}
	bin := filepath.Join(m.dir, "bin")
	if err := os.Mkdir(bin, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(BinaryPath(), filepath.Join(bin, "gopush")); err != nil {
		t.Fatal(err)
	}
	// The binary is already built, so "make build" does nothing.
	if err := os.WriteFile(filepath.Join(m.dir, "Makefile"), []byte("build:\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	testenv.Need(t, "network namespaces", func() (err error) {
		m.prefix, err = newNetworkNamespace(t)
		return err
	})
	return m
}

// newNetworkNamespace creates a network namespace with only a loopback interface, which lasts until
// the test ends. It returns the command prefix that runs a program in the namespace.
func newNetworkNamespace(t *testing.T) ([]string, error) {
	t.Helper()
	holder := exec.Command("unshare", "--user", "--map-root-user", "--net", "sh", "-c", "ip link set lo up && echo up && exec cat")
	stdin, err := holder.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := holder.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := holder.Start(); err != nil {
		return nil, err
	}
	t.Cleanup(func() {
		stdin.Close() // This makes cat exit.
		_ = holder.Wait()
	})
	if line, err := bufio.NewReader(stdout).ReadString('\n'); line != "up\n" {
		return nil, fmt.Errorf("unshare printed %q: %v", line, err)
	}
	return []string{"nsenter", "--preserve-credentials", "--user", "--net", "--target", strconv.Itoa(holder.Process.Pid)}, nil
}

// command returns a command that runs argv on m.
func (m *sandbox) command(argv ...string) *exec.Cmd {
	m.t.Helper()
	// env searches the command's PATH, whereas exec.Command would search the test's.
	argv = slices.Concat(m.prefix, []string{"env"}, argv)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir = m.dir
	cmd.Env = append(os.Environ(), "PATH="+filepath.Join(m.dir, "bin")+":"+os.Getenv("PATH"))
	SetProcessGroup(cmd)
	return cmd
}

// run runs a script to its end and returns what it printed.
func (m *sandbox) run(script string) string {
	m.t.Helper()
	return RunToEnd(m.t, m.command("sh", "-c", script))
}

// serve starts a node with the default addresses, and waits until it is ready.
func (m *sandbox) serve(flags ...string) *Process {
	m.t.Helper()
	r := StartProcess(m.t, m.command(append([]string{"gopush", "serve", "--min-free-bytes", "0"}, flags...)...))
	r.Await("Try in another terminal:")
	return r
}

// RunToEnd runs a program to its end and returns what it printed.
func RunToEnd(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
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

// killLater kills cmd after a timeout, unless the caller stops the returned timer first.
func killLater(cmd *exec.Cmd) *time.Timer {
	return time.AfterFunc(3*WaitTimeout, func() { killProcessGroup(cmd) })
}

// Process is a program that runs until it is killed.
type Process struct {
	t      *testing.T
	cmd    *exec.Cmd
	lines  *bufio.Scanner
	stderr *SyncBuffer // standard error
}

func StartProcess(t *testing.T, cmd *exec.Cmd) *Process {
	t.Helper()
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

// Expect reads exactly these lines. ID stands for the ID of a message.
func (r *Process) Expect(lines ...string) {
	r.t.Helper()
	defer killLater(r.cmd).Stop()
	for _, want := range lines {
		if !r.lines.Scan() || WithoutIDs(r.lines.Text()) != want {
			r.t.Fatalf("%v printed %q, want %q; it says:\n%s", r.cmd, r.lines.Text(), want, r.stderr)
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
				r.t.Fatalf("%v did not print %q, but\n%s\nand says:\n%s", r.cmd, want, strings.Join(seen, "\n"), r.stderr)
			}
			seen = append(seen, r.lines.Text())
			if r.lines.Text() == want {
				break
			}
		}
	}
}

var MessageIDPattern = regexp.MustCompile(`\b(\d{13}-\d{1,4}|\d{17})\b`)

// WithoutIDs replaces each message ID in text with "ID".
func WithoutIDs(text string) string { return MessageIDPattern.ReplaceAllString(text, "ID") }

// Kill ends the program and its children as kill -9 does.
func (r *Process) Kill() {
	killProcessGroup(r.cmd)
	_ = r.cmd.Wait()
}
