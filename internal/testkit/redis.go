package testkit

import (
	"net/http"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// StartStore starts a redis-server for the nodes' store. It keeps acknowledged writes across a
// restart.
func StartStore(t *testing.T) *server.Server {
	t.Helper()
	return server.StartDurableRedis(t)
}

// AskRedis sends a Redis command to the admin listener and returns the reply.
func (n *Node) AskRedis(args ...string) string {
	n.T.Helper()
	p := Dial(n.T, n.Admin[0])
	p.Send(EncodeCommand(args...) + EncodeCommand("QUIT"))
	reply, ok := strings.CutSuffix(p.ReadRest(), "+OK\r\n")
	if !ok || strings.HasPrefix(reply, "-") {
		n.T.Fatalf("%v: %q", args, reply)
	}
	return reply
}

// RedisClient returns a Redis client for the admin listener.
func (n *Node) RedisClient(t *testing.T) *redis.Client {
	c := redis.NewClient(&redis.Options{Addr: n.Admin[0]})
	t.Cleanup(func() { c.Close() })
	return c
}

// NewBlockingClient returns a Redis client for the admin listener that can wait for a blocking
// read.
func NewBlockingClient(t *testing.T, n *Node) *redis.Client {
	t.Helper()
	c := redis.NewClient(&redis.Options{Addr: n.Admin[0], ReadTimeout: WaitTimeout, PoolSize: 4})
	t.Cleanup(func() { c.Close() })
	return c
}

// WaitingNode is a node that is not ready yet, because it cannot use its Redis server.
type WaitingNode struct {
	*Node
	ready      func() error
	PublicAddr string // the address of the public listener
	// OpsView is the same node with only its ops address set. It can be used before the node is
	// ready.
	OpsView *Node
}

// StartWithoutRedis starts a node whose Redis cannot be used yet, and waits until /readyz fails
// with each of the given reasons.
func StartWithoutRedis(t *testing.T, reasons []string, flags ...string) *WaitingNode {
	t.Helper()
	s, ops := &WaitingNode{PublicAddr: testenv.FreeAddress(t)}, testenv.FreeAddress(t)
	flags = append([]string{"--public", s.PublicAddr, "--admin", "127.0.0.1:0", "--ops", ops, "--store", "redis", "--data", t.TempDir()}, flags...)
	s.Node, s.ready = LaunchNode(t, t.TempDir(), []string{BinaryPath()}, flags...)
	Eventually(t, "the ops address answers", func() bool { return AcceptsConnections(ops) })
	s.OpsView = &Node{T: t, Stderr: s.Stderr, Ops: []string{ops}}
	for _, reason := range reasons {
		s.expectReason(reason)
	}
	return s
}

// expectReason waits until /readyz fails with a response that contains the given reason.
func (s *WaitingNode) expectReason(why string) {
	s.T.Helper()
	output := ""
	if !Poll(func() bool {
		a := DoHTTP(s.T, "GET", s.OpsView.OpsURL("/readyz"), "")
		output = a.Body
		return a.Status == http.StatusServiceUnavailable && strings.Contains(output, why)
	}) {
		s.T.Fatalf("/readyz says %q, want %q\n%s", output, why, s.Stderr)
	}
}

// ExpectStart waits until the node is ready, and checks that it delivers a pushed message.
func (s *WaitingNode) ExpectStart() {
	s.T.Helper()
	if err := s.ready(); err != nil {
		s.T.Fatal(err)
	}
	s.ExpectDelivery("k")
	if a := DoHTTP(s.T, "GET", s.OpsURL("/readyz"), ""); a.Status != http.StatusOK {
		s.T.Errorf("/readyz = %d %s, want 200", a.Status, a.Body)
	}
}
