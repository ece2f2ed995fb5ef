package test

import (
	"net"
	"os/exec"
	"testing"
	"time"
)

// storeServer is the redis-server that the nodes of a cluster share. It keeps acknowledged writes
// across a restart.
type storeServer struct {
	t      *testing.T
	addr   string
	dir    string
	output *lockedBuffer
	cmd    *exec.Cmd
	ended  chan struct{} // closed when the process has ended
}

// startStore starts a storeServer that runs until the test ends.
func startStore(t *testing.T) *storeServer {
	t.Helper()
	s := &storeServer{t: t, addr: freeAddress(t), dir: t.TempDir(), output: new(lockedBuffer)}
	s.start()
	t.Cleanup(func() { s.kill() })
	return s
}

// start starts the server, or starts it again, and waits until it answers.
func (s *storeServer) start() {
	s.t.Helper()
	host, port, _ := net.SplitHostPort(s.addr)
	s.cmd = exec.Command(needProgram(s.t, "redis-server"), "--bind", host, "--port", port, "--dir", s.dir,
		"--appendonly", "yes", "--appendfsync", "no", "--save", "")
	s.cmd.Stdout, s.cmd.Stderr = s.output, s.output
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	cmd, ended := s.cmd, make(chan struct{})
	s.ended = ended
	go func() {
		cmd.Wait()
		close(ended)
	}()
	eventually(s.t, "redis-server answers at "+s.addr, s.answers)
}

func (s *storeServer) answers() bool {
	c, err := net.DialTimeout("tcp", s.addr, time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(time.Second))
	if _, err := c.Write([]byte("PING\r\n")); err != nil {
		return false
	}
	answer := make([]byte, len("+PONG"))
	n, _ := c.Read(answer)
	return string(answer[:n]) == "+PONG"
}

// kill ends the server at once.
func (s *storeServer) kill() {
	s.cmd.Process.Kill()
	<-s.ended
}

// hang suspends the server to simulate a hanging machine. The returned function resumes it.
func (s *storeServer) hang() (goOn func()) {
	s.t.Helper()
	if err := halt(s.cmd.Process); err != nil {
		s.t.Skip(err)
	}
	return func() { proceed(s.cmd.Process) }
}
