package redis

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// These are the credentials of the clients: a backend on the admin listener, and a subscriber on
// the public listener.
const (
	backendName     = "backend"
	backendSecret   = "secret-of-backend"
	subscriberKey   = "phone"
	subscriberToken = "token-of-phone"
)

// redisTarget is a server that Redis clients are tested against. Its addresses stay the same across
// a restart.
type redisTarget struct {
	name          string // gopush or redis-server
	admin, public string // HOST:PORT; both require credentials
	restart       func() // kills the server and starts it again on the same store
	output        func() string
}

// forEachRedisTarget runs test against a node and against Redis. The run against Redis validates
// the test itself.
func forEachRedisTarget(t *testing.T, test func(t *testing.T, target *redisTarget)) {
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
	n := testkit.StartNode(t, flags...)
	n.RegisterToken(subscriberKey, fmt.Sprintf(`{"token":%q}`, subscriberToken))
	admin, public := testkit.NewSwitchProxy(t, testkit.LoopbackAddress(t, n.Admin[1])), testkit.NewSwitchProxy(t, n.Public[0])
	return &redisTarget{
		name: "gopush", admin: admin.Addr(), public: public.Addr(),
		restart: func() {
			n = n.Restart(flags...)
			admin.Target.Store(new(testkit.LoopbackAddress(t, n.Admin[1])))
			public.Target.Store(&n.Public[0])
		},
		output: func() string { return n.Stderr.String() },
	}
}

// redisServerTarget starts a redis-server that accepts the same credentials as nodeTarget.
func redisServerTarget(t *testing.T) *redisTarget {
	t.Helper()
	s := server.StartRedis(t, strings.Fields("--appendonly yes --appendfsync always --requirepass "+backendSecret+
		" --user "+backendName+" on >"+backendSecret+" ~* &* +@all"+
		" --user "+subscriberKey+" on >"+subscriberToken+" ~"+subscriberKey+" &"+subscriberKey+" -@all +@connection +command +info"+
		" +subscribe +unsubscribe +xread +xrange +xrevrange +xlen +xgroup|create +xreadgroup +xack +xpending")...)
	return &redisTarget{
		name: "redis-server", admin: s.Addr, public: s.Addr,
		restart: func() {
			s.Kill()
			s.MustRestart()
			testkit.Eventually(t, "redis-server has loaded its data", func() bool { return answersPing(s.Addr) })
		},
		output: s.Log,
	}
}

// answersPing reports whether the redis-server at addr answers PING after AUTH. It does so only
// after it has loaded its data.
func answersPing(addr string) bool {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return false
	}
	defer c.Close()
	if _, err := io.WriteString(c, testkit.EncodeCommand("AUTH", backendSecret)+testkit.EncodeCommand("PING")); err != nil {
		return false
	}
	answer := make([]byte, len("+OK\r\n+PONG\r\n"))
	_, err = io.ReadFull(c, answer)
	return err == nil && string(answer) == "+OK\r\n+PONG\r\n"
}
