// Package registrytest is what a registry of nodes promises, as tests that every registry runs against its real servers,
// and these servers for other tests: on loopback, on free ports, in directories of the test, ended with it.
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

// Server is a process that keeps a registry.
type Server struct {
	Addr string // HOST:PORT, the same for as long as the test lasts

	t       testing.TB
	command func(dir string) *exec.Cmd
	ready   func(addr string) bool
	dir     string
	process *process // nil: it is stopped
}

// process is a run of a server.
type process struct {
	cmd    *exec.Cmd
	log    *bytes.Buffer // to be read when exited is closed
	exited chan struct{}
}

// launch starts a server on a free port. make returns its command for an address and its directory.
func launch(t testing.TB, ready func(addr string) bool, command func(addr, dir string) *exec.Cmd) *Server {
	t.Helper()
	s := &Server{Addr: testenv.FreeAddress(t), t: t, ready: ready, dir: t.TempDir()}
	t.Cleanup(s.kill)
	s.command = func(dir string) *exec.Cmd { return command(s.Addr, dir) }
	s.Start()
	return s
}

// Start starts a stopped server with what it kept.
func (s *Server) Start() {
	s.t.Helper()
	if err := s.start(); err != nil {
		s.t.Fatal(err)
	}
}

// Stop kills the server (SIGKILL).
func (s *Server) Stop() { s.kill() }

// Wipe removes what a stopped server kept.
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

// Pause halts the server: it neither answers nor closes what is open.
func (s *Server) Pause() {
	s.t.Helper()
	if err := halt(s.process.cmd.Process); err != nil {
		s.t.Fatal(err)
	}
}

// Resume has a paused server go on.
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
		_ = p.cmd.Wait() // it is killed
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
	_ = s.process.cmd.Process.Kill() // it may have ended
	<-s.process.exited
	s.process = nil
}
