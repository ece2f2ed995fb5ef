package registrytest

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"gopush/internal/testenv"
)

// startLimit is how long a server may take to begin to answer.
const startLimit = 60 * time.Second

// Server is a ZooKeeper or etcd server that a test has started.
type Server struct {
	Addr string // HOST:PORT; stays the same across restarts

	t       testing.TB
	command func(dir string) *exec.Cmd
	ready   func(addr string) bool
	dir     string
	process *process // nil while the server is stopped
}

// process is one run of a server, from its start to its exit.
type process struct {
	cmd    *exec.Cmd
	log    *bytes.Buffer // may be read only after exited is closed
	exited chan struct{}
}

// launch starts a server on a free port and waits until it is ready. The last argument builds the
// server's command line from an address and a data directory.
func launch(t testing.TB, ready func(addr string) bool, command func(addr, dir string) *exec.Cmd) *Server {
	t.Helper()
	s := &Server{Addr: testenv.FreeAddress(t), t: t, ready: ready, dir: t.TempDir()}
	t.Cleanup(s.kill)
	s.command = func(dir string) *exec.Cmd { return command(s.Addr, dir) }
	s.Start()
	return s
}

// Start restarts a stopped server with its existing data.
func (s *Server) Start() {
	s.t.Helper()
	if err := s.start(); err != nil {
		s.t.Fatal(err)
	}
}

// Stop kills the server (SIGKILL).
func (s *Server) Stop() { s.kill() }

// Wipe deletes the data of a stopped server.
func (s *Server) Wipe() {
	s.t.Helper()
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(s.dir, e.Name())); err != nil {
			s.t.Fatal(err)
		}
	}
}

// Pause suspends the server. It stops answering, but its connections stay open.
func (s *Server) Pause() {
	s.t.Helper()
	if err := halt(s.process.cmd.Process); err != nil {
		s.t.Fatal(err)
	}
}

// Resume continues a paused server.
func (s *Server) Resume() {
	s.t.Helper()
	if err := resume(s.process.cmd.Process); err != nil {
		s.t.Fatal(err)
	}
}

func (s *Server) start() error {
	p := &process{cmd: s.command(s.dir), log: &bytes.Buffer{}, exited: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = p.log, p.log
	endWithTest(p.cmd)
	if err := p.cmd.Start(); err != nil {
		return err
	}
	go func() {
		defer close(p.exited)
		_ = p.cmd.Wait() // the error is expected, because the server is killed
	}()
	s.process = p
	deadline := time.After(startLimit)
	for !s.ready(s.Addr) {
		select {
		case <-p.exited:
			return errors.New(filepath.Base(p.cmd.Path) + " ended:\n" + p.log.String())
		case <-deadline:
			s.kill()
			return errors.New(filepath.Base(p.cmd.Path) + " does not answer:\n" + p.log.String())
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

func (s *Server) kill() {
	if s.process == nil {
		return
	}
	_ = s.process.cmd.Process.Kill() // an error only means that the process has already exited
	<-s.process.exited
	s.process = nil
}
