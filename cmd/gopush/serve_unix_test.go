//go:build unix

package main

import (
	"bufio"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"gopush/internal/config"
	"gopush/internal/testkit/server"
)

// nodeProcess is a running gopush serve process.
type nodeProcess struct {
	*server.Process
	cmd      *exec.Cmd
	greeting string        // standard output up to the last suggested command
	log      *bufio.Reader // standard error
}

// startNode starts a node and waits for its greeting. Listeners that args do not set get free
// ports.
func startNode(t *testing.T, args ...string) *nodeProcess {
	t.Helper()
	for _, kind := range []string{"--public=", "--admin=", "--ops="} {
		if !slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, kind) }) {
			args = append(args, kind+"127.0.0.1:0")
		}
	}
	args = append([]string{"serve", "--store-timeout=1m", "--first-packet-timeout=1m", "--min-free-bytes=0"}, args...)
	cmd := exec.Command("gopush", args...)
	cmd.Dir = t.TempDir()
	process, stdout, stderr := launch(t, cmd)
	return &nodeProcess{Process: process, cmd: cmd, greeting: readUntil(t, stdout, "/readyz"), log: stderr}
}

// launch starts cmd and returns readers for its output, which end when the process exits. The
// process is killed when the test ends, or after a minute so that no read blocks forever.
func launch(t *testing.T, cmd *exec.Cmd) (process *server.Process, stdout, stderr *bufio.Reader) {
	t.Helper()
	stdout, outPipe := newPipe(t)
	defer outPipe.Close() // The child process has its own descriptors.
	stderr, errPipe := newPipe(t)
	defer errPipe.Close()
	cmd.Stdout, cmd.Stderr = outPipe, errPipe
	process = server.Launch(t, cmd)
	watchdog := time.AfterFunc(time.Minute, process.Kill)
	t.Cleanup(func() { watchdog.Stop() })
	return process, stdout, stderr
}

// newPipe returns both ends of a pipe. The caller must close the writing end.
func newPipe(t *testing.T) (*bufio.Reader, *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return bufio.NewReader(r), w
}

// readUntil reads lines up to and including the first one that contains want.
func readUntil(t *testing.T, r *bufio.Reader, want string) (read string) {
	t.Helper()
	for {
		line, err := r.ReadString('\n')
		read += line
		if strings.Contains(line, want) {
			return read
		}
		if err != nil {
			t.Fatalf("no line with %q in:\n%s(%v)", want, read, err)
		}
	}
}

func (s *nodeProcess) signal(t *testing.T, sig os.Signal) {
	t.Helper()
	if err := s.Signal(sig); err != nil {
		t.Fatal(err)
	}
}

func TestServeIsReadyAfterGreetingAndExitsWithZero(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		s := startNode(t)
		url := regexp.MustCompile(`curl (\S+)`).FindStringSubmatch(s.greeting)[1]
		response, err := http.Get(url)
		if err != nil {
			t.Fatalf("%s, as the greeting says: %v", url, err)
		}
		if err := response.Body.Close(); err != nil || response.StatusCode != http.StatusOK {
			t.Errorf("GET %s = %s, %v; want 200", url, response.Status, err)
		}
		s.signal(t, sig)
		output, _ := io.ReadAll(s.log)
		if err := s.Wait(); err != nil {
			t.Errorf("after %s: %v, want exit code 0\n%s", sig, err, output)
		}
	}
}

func TestSIGHUPReloadsSettingsAndReportsFixedOnes(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	rewrite := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	rewrite("store = 'memory'")
	s := startNode(t, "--config", file)

	rewrite("store = 'pebble'\nlog_level = 'debug'\nmax_pending_messages = 10")
	s.signal(t, syscall.SIGHUP)
	readUntil(t, s.log, `msg="configuration reloaded" changed="[max_pending_messages log_level]"`)
	readUntil(t, s.log, `msg="settings changed that need a restart" settings=[store]`)

	rewrite("log_level = 'loud'")
	s.signal(t, syscall.SIGHUP)
	readUntil(t, s.log, `msg="configuration not reloaded; the old one stays" error="1 mistake`)

	s.signal(t, syscall.SIGTERM)
	output, _ := io.ReadAll(s.log)
	if err := s.Wait(); err != nil {
		t.Errorf("after three reloads and SIGTERM: %v, want exit code 0\n%s", err, output)
	}
}

func TestServeReportsAddressInUseAndExitsWithOne(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	command := exec.Command("gopush", "serve", "--store=memory", "--admin=", "--ops=", "--public", taken.Addr().String())
	command.Dir = t.TempDir()
	output, err := command.CombinedOutput()
	exit, ok := errors.AsType[*exec.ExitError](err)
	if !ok || exit.ExitCode() != exitFailure || !strings.Contains(string(output), taken.Addr().String()) {
		t.Errorf("serve on an address in use: %v\n%s\nwant exit code 1 and the address named", err, output)
	}
}

func TestWarningIsLoggedWithItsValueIfItHasOne(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	logWarnings(config.Mistakes{{Setting: "auth", Value: "none"}, {Setting: "api_keys"}}, newLogger(&log, "text", nil))
	if got := log.String(); !strings.Contains(got, "setting=auth value=none\n") || !strings.Contains(got, "setting=api_keys\n") {
		t.Errorf("the log is %q, want a value only for auth", got)
	}
}
