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
)

// nodeProcess is a running gopush serve process.
type nodeProcess struct {
	*exec.Cmd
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
	args = append([]string{"serve"}, args...)
	s := &nodeProcess{Cmd: exec.Command("gopush", args...)}
	s.Dir = t.TempDir()
	stdout, err := s.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	stderr, err := s.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	watchdog := time.AfterFunc(time.Minute, func() { _ = s.Process.Kill() })
	t.Cleanup(func() { watchdog.Stop(); _ = s.Process.Kill(); _ = s.Wait() })

	s.log = bufio.NewReader(stderr)
	s.greeting = readUntil(t, bufio.NewReader(stdout), "/readyz")
	return s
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
	if err := s.Process.Signal(sig); err != nil {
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
