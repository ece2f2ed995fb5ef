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
func TestClusterSecretIsChangedUnderLoad(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	write := func(lines ...string) { writeFile(t, file, []byte("[cluster]\n"+strings.Join(lines, "\n"))) }
	write(fmt.Sprintf("secret = %q", clusterSecret))
	c, a := newCluster(t, clusterConfig{config: file}), newAccount()
	keys := c.keysOfAll(c.members...)
	devices := c.crowd(dialects(), keys, c.members...)
	for _, d := range devices {
		d.undisturbed()
	}
	load := c.push(a, ways(), 2*len(ways()), keys, c.members...)
	load.more(3)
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
			load.more(5)
		}
	}
	load.more(20)
	load.stop()
	a.expectNoFailures(t)
	expectUndisturbed(t, devices...)
	a.settle(t, devices...)
	a.expectKept(t, c.members...)
	for i, m := range c.members {
		if said := m.stderr.String()[started[i]:]; strings.Contains(said, "level=WARN") || strings.Contains(said, "link down") {
			t.Errorf("%s warns, or has lost a link:\n%s", m.name, said)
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
