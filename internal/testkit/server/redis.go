package server

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
)

// RedisVariable names the environment variable that holds the path of the Redis server to start.
// That server may be any version of Redis or Valkey. If the variable is not set, tests use the
// redis-server in PATH.
const RedisVariable = "GOPUSH_TEST_REDIS_SERVER"

// redisTimeout is how long Redis may take to reply to a command, or to reach an expected state.
const redisTimeout = 20 * time.Second

// StartRedis starts a redis-server with the given arguments, such as "--appendonly", "yes", and
// waits until it answers. The first argument may be a configuration file.
func StartRedis(t testing.TB, args ...string) *Server {
	t.Helper()
	NeedRedis(t)
	file, args := splitConfigFile(args)
	args = slices.Concat(file, []string{"--repl-diskless-sync-delay", "0"}, args)
	return start(t, func(addr, dir string) *Process { return NewRedis("redis", addr, dir, args...) })
}

// StartDurableRedis starts a redis-server that keeps all acknowledged writes across Kill and
// Restart, unless it is paused when it is killed.
//
// It does not use "appendfsync always", because a busy disk would then cause timeouts. Without that
// setting, Redis may reply before it writes to its file. So Kill first stops further writes, and
// waits for the next turn of the server's event loop.
func StartDurableRedis(t testing.TB) *Server {
	t.Helper()
	s := StartRedis(t, "--appendonly", "yes", "--appendfsync", "no")
	s.beforeKill = func() {
		if s.call("CLIENT PAUSE %d WRITE", time.Hour.Milliseconds()).isOK() {
			s.call("PING")
		}
	}
	return s
}

// StartRedisReplica starts a replica of master, and waits until it is up to date.
func StartRedisReplica(t testing.TB, master *Server, args ...string) *Server {
	t.Helper()
	host, port, _ := net.SplitHostPort(master.Addr)
	s := StartRedis(t, append([]string{"--replicaof", host + " " + port}, args...)...)
	s.waitForMaster(master)
	return s
}

// NeedRedis declares that the test needs Redis. Unless RedisVariable is set, the server must have
// version 7.0, because gopush replies as that version does.
func NeedRedis(t testing.TB) {
	t.Helper()
	testenv.Need(t, "redis-server", func() error {
		if os.Getenv(RedisVariable) != "" {
			return nil
		}
		version, err := exec.Command("redis-server", "--version").Output()
		if err == nil && !strings.Contains(string(version), " v=7.0.") {
			err = fmt.Errorf("gopush replies as Redis 7.0 does, this is %s", version)
		}
		return err
	})
}

// NewRedis returns a redis-server that listens on addr and has its data and its log in dir. The
// arguments are the same as for StartRedis.
func NewRedis(name, addr, dir string, args ...string) *Process {
	host, port, _ := net.SplitHostPort(addr)
	file, args := splitConfigFile(args)
	args = slices.Concat(file, []string{"--bind", host, "--port", port, "--dir", dir, "--save", ""}, args)
	return &Process{
		Name: name, Log: filepath.Join(dir, name+".log"),
		Command: func() *exec.Cmd { return exec.Command(cmp.Or(os.Getenv(RedisVariable), "redis-server"), args...) },
		Ready:   func(ctx context.Context) error { return checkRedis(ctx, addr) },
	}
}

// splitConfigFile splits the arguments into the leading configuration file, if any, and the rest.
func splitConfigFile(args []string) (file, rest []string) {
	if len(args) > 0 && !strings.HasPrefix(args[0], "--") {
		return args[:1], args[1:]
	}
	return nil, args
}

// checkRedis returns nil if the server at addr has loaded its data, or asks for a password.
func checkRedis(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	reply, err := callRedis(ctx, addr, "PING")
	if err == nil && reply.header != "+PONG" && !strings.HasPrefix(reply.header, "-NOAUTH") {
		err = fmt.Errorf("redis-server replied %q", reply.header)
	}
	return err
}

// redisReply is a reply in RESP2.
type redisReply struct {
	header   string       // the first line, such as "+OK", ":3" or "*2"
	text     string       // the content of a bulk string
	elements []redisReply // the content of an array
}

// callRedis sends an inline command on a new connection and returns the reply.
func callRedis(ctx context.Context, addr, command string) (redisReply, error) {
	c, err := send(ctx, new(net.Dialer), addr, command+"\r\n")
	if err != nil {
		return redisReply{}, err
	}
	defer c.Close()
	return readRedisReply(bufio.NewReader(c))
}

func readRedisReply(r *bufio.Reader) (redisReply, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return redisReply{}, err
	}
	reply := redisReply{header: strings.TrimSpace(line)}
	switch n := reply.number(); {
	case line[0] == '$' && n >= 0:
		text := make([]byte, n+len("\r\n"))
		_, err = io.ReadFull(r, text)
		reply.text = string(text[:n])
	case line[0] == '*' && n >= 0:
		reply.elements = make([]redisReply, n)
		for i := 0; i < n && err == nil; i++ {
			reply.elements[i], err = readRedisReply(r)
		}
	}
	return reply, err
}

// number returns the value of an integer, or the length of a bulk string or an array.
func (r redisReply) number() int {
	n, _ := strconv.Atoi(strings.TrimLeft(r.header, ":$*"))
	return n
}

func (r redisReply) isOK() bool { return strings.HasPrefix(r.header, "+OK") }

// call sends a command and returns the reply. It returns a network error as an error reply.
func (s *Server) call(format string, args ...any) redisReply {
	ctx, cancel := context.WithTimeout(context.Background(), redisTimeout)
	defer cancel()
	reply, err := callRedis(ctx, s.Addr, fmt.Sprintf(format, args...))
	if err != nil {
		return redisReply{header: "-" + err.Error()}
	}
	return reply
}

// mustCall is like call, but fails the test on an error reply.
func (s *Server) mustCall(format string, args ...any) redisReply {
	s.t.Helper()
	reply := s.call(format, args...)
	if strings.HasPrefix(reply.header, "-") {
		s.t.Fatalf("%s: %s", fmt.Sprintf(format, args...), reply.header)
	}
	return reply
}

// waitUntil waits until condition returns true, and fails the test after a timeout.
func (s *Server) waitUntil(description string, condition func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(redisTimeout); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("timeout waiting until %s %s; its log:\n%s", s.Addr, description, s.Log())
		}
	}
}

// waitForField waits until the reply to an INFO command has a line such as "role:master".
func (s *Server) waitForField(command, line string) {
	s.t.Helper()
	s.waitUntil("reports "+line, func() bool { return strings.Contains(s.call("%s", command).text, line+"\r\n") })
}

// waitForMaster waits until a replica is up to date, and its master counts it. The master notices
// the end of the first copy only in its next periodic check.
func (s *Server) waitForMaster(master *Server) {
	s.t.Helper()
	s.waitForField("INFO replication", "master_link_status:up")
	_, port, _ := net.SplitHostPort(s.Addr)
	master.waitUntil("counts the replica "+s.Addr, func() bool {
		return strings.Contains(master.call("INFO replication").text, ",port="+port+",state=online,")
	})
}
