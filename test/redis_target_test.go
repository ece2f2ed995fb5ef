package test

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// These are the credentials of the clients: a backend on the admin listener, and a subscriber on
// the public listener.
const (
	backendName   = "backend"
	backendSecret = "secret-of-backend"
	deviceKey     = "phone"
	deviceToken   = "token-of-phone"
)

// redisTarget is a server that Redis clients are tested against. Its addresses stay the same across
// a restart.
type redisTarget struct {
	name          string // gopush or redis-server
	admin, public string // HOST:PORT; both require credentials
	restart       func() // kills the server and starts it again on the same store
	said          func() string
}

// onRedisTargets runs test against a node and against Redis. The run against Redis validates the
// test itself.
func onRedisTargets(t *testing.T, test func(t *testing.T, target *redisTarget)) {
	t.Parallel()
	for _, target := range []struct {
		name string
		open func(t *testing.T) *redisTarget
	}{{"gopush", nodeTarget}, {"redis-server", redisServerTarget}} {
		t.Run(target.name, func(t *testing.T) {
			t.Parallel()
			test(t, target.open(t))
		})
	}
}

// nodeTarget starts a node with the embedded store. Its admin listener is bound to all addresses,
// so it requires an API key.
func nodeTarget(t *testing.T) *redisTarget {
	t.Helper()
	flags := []string{
		"--admin", "0.0.0.0:0", "--api-keys", backendName + ":" + backendSecret, "--auth", "token",
		"--max-stored-per-key", "100000",
	}
	n := serve(t, flags...)
	n.register(deviceKey, fmt.Sprintf(`{"token":%q}`, deviceToken))
	admin, public := newDoor(t, onLoopback(t, n.admin[1])), newDoor(t, n.public[0])
	return &redisTarget{
		name: "gopush", admin: admin.Addr().String(), public: public.Addr().String(),
		restart: func() {
			n = n.restart(flags...)
			admin.to.Store(onLoopback(t, n.admin[1]))
			public.to.Store(n.public[0])
		},
		said: func() string { return n.stderr.String() },
	}
}

// door is a TCP proxy whose destination can change.
type door struct {
	net.Listener
	to atomic.Value // string: HOST:PORT, or the path of a socket
}

func newDoor(t *testing.T, to string) *door {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &door{Listener: l}
	d.to.Store(to)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		d.run()
	}()
	t.Cleanup(func() {
		l.Close()
		<-ended
	})
	return d
}

// run forwards connections until the listener is closed. Then it waits for the open connections,
// which end because the server or the client has stopped.
func (d *door) run() {
	var conns sync.WaitGroup
	defer conns.Wait()
	for {
		c, err := d.Accept()
		if err != nil {
			return
		}
		conns.Go(func() { d.carry(c) })
	}
}

// carry copies data between c and the destination until either side closes.
func (d *door) carry(c net.Conn) {
	defer c.Close()
	to, network := d.to.Load().(string), "tcp"
	if filepath.IsAbs(to) {
		network = "unix"
	}
	server, err := net.Dial(network, to)
	if err != nil {
		return
	}
	defer server.Close()
	var ways sync.WaitGroup
	for _, way := range [][2]net.Conn{{c, server}, {server, c}} {
		ways.Go(func() {
			_, _ = io.Copy(way[0], way[1])
			c.Close()
			server.Close()
		})
	}
	ways.Wait()
}

// redisServerTarget starts a redis-server that accepts the same credentials as nodeTarget.
func redisServerTarget(t *testing.T) *redisTarget {
	t.Helper()
	// A path of t.TempDir may be too long for a socket.
	dir, err := os.MkdirTemp("", "redis")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	s := &redisServer{t: t, program: needProgram(t, "redis-server"), dir: dir}
	s.start()
	t.Cleanup(func() { s.kill() })
	d := newDoor(t, s.socket())
	return &redisTarget{
		name: "redis-server", admin: d.Addr().String(), public: d.Addr().String(),
		restart: func() {
			s.kill()
			s.start()
		},
		said: func() string { return s.output.String() },
	}
}

// redisServer is a running redis-server.
type redisServer struct {
	t            *testing.T
	program, dir string
	cmd          *exec.Cmd
	output       *lockedBuffer
}

func (s *redisServer) socket() string { return filepath.Join(s.dir, "socket") }

// start starts the server and waits until it answers.
func (s *redisServer) start() {
	s.t.Helper()
	s.output = new(lockedBuffer)
	s.cmd = exec.Command(s.program, strings.Fields("--port 0 --unixsocket "+s.socket()+" --dir "+s.dir+
		" --appendonly yes --appendfsync always --save \"\" --requirepass "+backendSecret+
		" --user "+backendName+" on >"+backendSecret+" ~* &* +@all"+
		" --user "+deviceKey+" on >"+deviceToken+" ~"+deviceKey+" &"+deviceKey+" -@all +@connection +command +info"+
		" +subscribe +unsubscribe +xread +xrange +xrevrange +xlen +xgroup|create +xreadgroup +xack +xpending")...)
	s.cmd.Stdout, s.cmd.Stderr = s.output, s.output
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	eventually(s.t, "redis-server answers", func() bool { return pings(s.socket()) })
}

// pings reports whether a redis-server at socket answers PING. It does so only after it has loaded
// its data.
func pings(socket string) bool {
	c, err := net.Dial("unix", socket)
	if err != nil {
		return false
	}
	defer c.Close()
	if _, err := io.WriteString(c, command("AUTH", backendSecret)+command("PING")); err != nil {
		return false
	}
	answer := make([]byte, len("+OK\r\n+PONG\r\n"))
	_, err = io.ReadFull(c, answer)
	return err == nil && string(answer) == "+OK\r\n+PONG\r\n"
}

// kill ends the server at once, as kill -9 does.
func (s *redisServer) kill() {
	s.cmd.Process.Kill()
	_ = s.cmd.Wait()
}
