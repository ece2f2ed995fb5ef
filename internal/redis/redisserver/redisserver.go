// Package redisserver starts real Redis servers for tests: standalone, as a Redis Cluster, or with
// Sentinels. Each server listens on a free loopback port, has its own directory, and is stopped
// when the test ends.
package redisserver

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testenv"
)

const patience = 20 * time.Second

// Server is a redis-server process.
type Server struct {
	Addr string // host:port
	Dir  string // the directory for its data and its log

	t      testing.TB
	path   string
	args   []string
	cmd    *exec.Cmd
	exited chan struct{}
}

// Variable names the environment variable that holds the path of the server to start. That server
// may be any version of Redis or Valkey. If the variable is not set, tests use the redis-server in
// PATH.
const Variable = "GOPUSH_TEST_REDIS_SERVER"

// Start starts a redis-server with the given arguments, such as "--appendonly", "yes", and waits
// until it answers.
func Start(t testing.TB, args ...string) *Server {
	t.Helper()
	path := Program(t)
	s := &Server{Addr: testenv.FreeAddress(t), t: t, path: path, Dir: t.TempDir(), args: args}
	t.Cleanup(s.Kill)
	if !s.run() {
		t.Fatalf("redis-server does not answer:\n%s", s.Log())
	}
	return s
}

// Program declares that the test needs Redis, and returns the path of the server. Unless Variable
// is set, the server must have version 7.0, because gopush replies as that version does.
func Program(t testing.TB) (path string) {
	t.Helper()
	testenv.Need(t, "redis-server", func() (err error) {
		path, err = find()
		return err
	})
	return path
}

// find returns the path of the redis-server that tests start.
func find() (path string, err error) {
	if path = os.Getenv(Variable); path != "" {
		return path, nil
	}
	path, err = exec.LookPath("redis-server")
	if err != nil {
		return "", err
	}
	version, err := exec.Command(path, "--version").Output()
	if err == nil && !strings.Contains(string(version), " v=7.0.") {
		err = fmt.Errorf("gopush replies as Redis 7.0 does, this is %s", version)
	}
	return path, err
}

// run starts the process and reports whether it answers.
func (s *Server) run() bool {
	_, port, _ := net.SplitHostPort(s.Addr)
	file, rest := s.file()
	s.cmd = exec.Command(s.path, slices.Concat(file,
		[]string{"--bind", "127.0.0.1", "--port", port, "--dir", s.Dir, "--logfile", "log", "--save", "", "--repl-diskless-sync-delay", "0"}, rest)...)
	s.exited = make(chan struct{})
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	go func(cmd *exec.Cmd, exited chan struct{}) {
		cmd.Wait()
		close(exited)
	}(s.cmd, s.exited)
	if answers(s.Addr, s.exited) {
		return true
	}
	s.Kill()
	return false
}

// file splits the arguments into the leading configuration file, if any, and the rest.
func (s *Server) file() (file, rest []string) {
	if len(s.args) > 0 && !strings.HasPrefix(s.args[0], "--") {
		return s.args[:1], s.args[1:]
	}
	return nil, s.args
}

// Log returns what the server wrote into its log.
func (s *Server) Log() string {
	log, _ := os.ReadFile(filepath.Join(s.Dir, "log"))
	return string(log)
}

// Kill ends the server abruptly, without a shutdown, and waits until it has exited.
func (s *Server) Kill() {
	if s.cmd == nil {
		return
	}
	s.cmd.Process.Kill()
	<-s.exited
}

// Restart starts the server again after Kill, with the same address and files. It may be called
// from any goroutine.
func (s *Server) Restart() error {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		if s.run() {
			return nil
		}
	}
	return fmt.Errorf("redis-server does not answer:\n%s", s.Log())
}

// answers waits until the server at addr answers PING, and reports whether it did so before it
// exited or the time ran out.
func answers(addr string, exited chan struct{}) bool {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		select {
		case <-exited:
			return false
		case <-time.After(5 * time.Millisecond):
		}
		if pings(addr) {
			return true
		}
	}
	return false
}

// pings reports whether the server is ready. A server that asks for a password counts as ready.
func pings(addr string) bool {
	line, err := ask(addr, "PING")
	return err == nil && (strings.HasPrefix(line, "+PONG") || strings.HasPrefix(line, "-NOAUTH"))
}

// ask sends an inline command and returns the first line of the reply.
func ask(addr, command string) (string, error) {
	c, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		return "", err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(patience))
	if _, err := c.Write([]byte(command + "\r\n")); err != nil {
		return "", err
	}
	return bufio.NewReader(c).ReadString('\n')
}
