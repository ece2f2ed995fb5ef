package node

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A Redis that rejects connections sends the reason before it closes them. /readyz and the log show
// that reason.
func TestStartReportsRedisConnectionError(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ says, want string }{
		{
			"-DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user. In this mode connections " +
				"are only accepted from the loopback interface. If you want to connect from external computers to Redis you may adopt one of the following solutions: 1) …\r\n",
			"DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user. In this mode connections " +
				"are only accepted from the loopback interface.",
		},
		{"-ERR max number of clients reached\r\n", "ERR max number of clients reached"},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				io.WriteString(c, tt.says)
				c.Close()
			}
		}()
		n := testkit.StartWithoutRedis(t, []string{tt.want + "\n"}, "--redis.address", l.Addr().String())
		testkit.Eventually(t, "the log has the reason", func() bool { return strings.Contains(n.Stderr.String(), tt.want) })
	}
}

// /readyz also shows the error if the Redis user lacks rights.
func TestStartReportsMissingRedisRights(t *testing.T) {
	t.Parallel()
	r := server.StartRedis(t)
	c := redis.NewClient(&redis.Options{Addr: r.Addr})
	t.Cleanup(func() { c.Close() })
	if err := c.Do(t.Context(), "ACL", "SETUSER", "weak", "on", ">secret", "~*", "&*", "+ping").Err(); err != nil {
		t.Fatal(err)
	}
	testkit.StartWithoutRedis(t, []string{"NOPERM this user has no permissions to run the 'evalsha' command; the rights that gopush needs are in packaging/redis-user.conf\n"},
		"--redis.address", r.Addr, "--redis.username", "weak", "--redis.password", "secret")
}

// The Redis user of version 0.3.0 lacks the right to run COPY.
func TestStatusReportsThatRedisWastesMemory(t *testing.T) {
	t.Parallel()
	r := server.StartRedis(t, "--user", "default", "on", "nopass", "~*", "&*", "+@all", "-copy")
	testkit.StartNode(t, "--store", "redis", "--redis.address", r.Addr).ExpectProblems("redis_wastes_memory")
}
