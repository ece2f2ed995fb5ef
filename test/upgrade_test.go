package test

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/server"
)

// Three nodes are upgraded one after another and then rolled back to the released version, while
// clients are connected and backends push.
func TestRollingUpgradeAndBack(t *testing.T) {
	t.Parallel()
	old := server.Released(t)
	for name, registry := range registries() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const clients, keys = 30, 3
			c := newCluster(t, clusterConfig{registry: registry, idle: true})
			for _, m := range c.members {
				m.binary = old
			}
			c.startAll()
			r := &rollingLoad{t: t, c: c, pushed: make([][]int, keys)}
			r.connect(clients)
			r.beginPushing()
			began := time.Now()
			for _, binary := range []string{"", old} {
				for _, m := range c.members {
					if err := m.stop(); err != nil {
						t.Errorf("%s ended with %v\n%s", m.name, err, m.stderr)
					}
					m.binary = binary
					m.start()
					c.awaitRing(c.members...)
				}
			}
			t.Logf("six restarts in %.1f s", time.Since(began).Seconds())
			r.end()
			r.checkMessages()
		})
	}
}

// askRedis sends a Redis command to the admin listener and returns the reply.
func (n *node) askRedis(args ...string) string {
	n.t.Helper()
	p := dial(n.t, n.admin[0])
	p.send(encodeCommand(args...) + encodeCommand("QUIT"))
	reply, ok := strings.CutSuffix(p.readRest(), "+OK\r\n")
	if !ok || strings.HasPrefix(reply, "-") {
		n.t.Fatalf("%v: %q", args, reply)
	}
	return reply
}
