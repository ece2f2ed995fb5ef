package test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

const nextSecret = "next secret of the nodes of a test"

// The cluster's secret is rotated under load. First every node gets the new secret in addition to
// the old one, and then every node drops the old one. No push fails, even unstored messages reach
// every client, and no node logs a warning.
func TestClusterSecretRotationUnderLoad(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	write := func(lines ...string) { writeFile(t, file, []byte("[cluster]\n"+strings.Join(lines, "\n"))) }
	write(fmt.Sprintf("secret = %q", clusterSecret))
	c, a := newCluster(t, clusterConfig{config: file}), newPushLog()
	keys := c.keysOfAll(c.members...)
	clients := startClients(c, subscribeProtocols(), keys, c.members...)
	for _, d := range clients {
		d.requireAllMessages()
	}
	load := startTraffic(c, a, pushAPIs(), 2*len(pushAPIs()), keys, c.members...)
	load.awaitMore(3)
	// Ignore the log so far: starting nodes may fail to reach each other.
	started := make([]int, len(c.members))
	for i, m := range c.members {
		started[i] = len(m.stderr.String())
	}
	for _, lines := range [][]string{
		{fmt.Sprintf("secret = %q", nextSecret), fmt.Sprintf("old_secret = %q", clusterSecret)},
		{fmt.Sprintf("secret = %q", nextSecret)},
	} {
		write(lines...)
		for _, m := range c.members {
			m.reload(`msg="configuration reloaded"`)
			load.awaitMore(5)
		}
	}
	load.awaitMore(20)
	load.stop()
	a.expectNoFailures(t)
	expectNoReconnects(t, clients...)
	a.expectDelivered(t, clients...)
	a.expectStored(t, c.members...)
	for i, m := range c.members {
		if output := m.stderr.String()[started[i]:]; strings.Contains(output, "level=WARN") || strings.Contains(output, "link down") {
			t.Errorf("%s warns, or has lost a link:\n%s", m.name, output)
		}
	}

	// The old secret is no longer valid, so a node that uses it is not admitted.
	late := c.members[2]
	if err := late.stop(); err != nil {
		t.Fatal(err)
	}
	write(fmt.Sprintf("secret = %q", clusterSecret))
	late.start()
	eventually(t, "a node with the old secret says that it is wrong", func() bool {
		return strings.Contains(late.readyz().body, "set the same cluster.secret on all nodes")
	})
}
