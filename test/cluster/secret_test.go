package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

const nextSecret = "next secret of the nodes of a test"

// The cluster's secret is rotated under load. First every node gets the new secret in addition to
// the old one, and then every node drops the old one. No push fails, even unstored messages reach
// every client, and no node logs a warning.
func TestClusterSecretRotationUnderLoad(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	write := func(lines ...string) { testkit.WriteFile(t, file, []byte("[cluster]\n"+strings.Join(lines, "\n"))) }
	write(fmt.Sprintf("secret = %q", testkit.ClusterSecret))
	cfg := faultFree(nil)
	cfg.Config = file
	c, a := testkit.NewCluster(t, cfg), newPushLog()
	keys := c.KeysOfAll(c.Members...)
	clients := startClients(c, subscribeProtocols(), keys, c.Members...)
	for _, d := range clients {
		d.requireAllMessages()
	}
	load := startTraffic(c, a, pushAPIs(), 2*len(pushAPIs()), keys, c.Members...)
	load.awaitMore(3)
	// Ignore the log so far: starting nodes may fail to reach each other.
	started := make([]int, len(c.Members))
	for i, m := range c.Members {
		started[i] = len(m.Stderr.String())
	}
	for _, lines := range [][]string{
		{fmt.Sprintf("secret = %q", nextSecret), fmt.Sprintf("old_secret = %q", testkit.ClusterSecret)},
		{fmt.Sprintf("secret = %q", nextSecret)},
	} {
		write(lines...)
		for _, m := range c.Members {
			m.Reload(`msg="configuration reloaded"`)
			load.awaitMore(5)
		}
	}
	load.awaitMore(20)
	load.stop()
	a.expectNoFailures(t)
	expectNoReconnects(t, clients...)
	a.expectDelivered(t, clients...)
	a.expectStored(t, c.Members...)
	for i, m := range c.Members {
		if output := m.Stderr.String()[started[i]:]; strings.Contains(output, "level=WARN") || strings.Contains(output, "link down") {
			t.Errorf("%s warns, or has lost a link:\n%s", m.Name, output)
		}
	}

	// The old secret is no longer valid, so a node that uses it is not admitted.
	late := c.Members[2]
	if err := late.Stop(); err != nil {
		t.Fatal(err)
	}
	write(fmt.Sprintf("secret = %q", testkit.ClusterSecret))
	late.Start()
	testkit.Eventually(t, "a node with the old secret says that it is wrong", func() bool {
		return strings.Contains(late.Readyz().Body, "set the same cluster.secret on all nodes")
	})
}
