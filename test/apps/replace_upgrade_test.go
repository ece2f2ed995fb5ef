package apps

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// expectVersionsWithoutGap is like expectVersions, and also resumes from the start of the key.
func expectVersionsWithoutGap(n *testkit.Node, key string, payloads ...string) {
	n.T.Helper()
	expectVersions(n, key, payloads...)
	var ids []int64
	for _, m := range n.StoredMessages(key) {
		ids = append(ids, m.ID)
	}
	conn := n.Subscribe(key, "", "1", "0")
	defer conn.Close()
	testkit.ExpectResumed(n.T, conn, 0, ids...)
}

func TestVersionsInItemsSurviveTheUpgrade(t *testing.T) {
	testenv.Slow(t)
	release := []string{server.Release(t, "0.5.0")}
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		n := testkit.StartNodeWith(t, t.TempDir(), release, store...)
		plain, a := n.PushID("k", "1", ""), n.PushID("k", "2", "?replace=a")
		n.Push("k", "3", "?replace=a")
		b := n.PushID("k", "4", "?replace=b")
		n.Push("k", "5", "?replace=b")
		n.Push("k", "6", "?edit="+plain)

		n = n.Restart(store...)
		n.Push("k", "7", "?replace=a")
		n.Push("k", "8", "?edit="+a)
		n.Push("k", "9", "?edit="+plain)
		expectVersionsWithoutGap(n, "k", "5", "8", "9")
		n.Push("k", "10", "?replace=b")
		expectVersionsWithoutGap(n, "k", "8", "9", "10")
		getBody(t, "DELETE", n.AdminURL("/v1/keys/k/messages?id="+b+"&id="+plain))
		expectVersions(n, "k", "8")
	})
}

func TestReplacingWhileAReleasedNodeLeavesAndRejoins(t *testing.T) {
	testenv.Slow(t)
	release := server.Released(t)
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		cfg.Nodes, cfg.Idle = 2, true
		c := testkit.NewCluster(t, cfg)
		stays, changes := c.Members[0], c.Members[1]
		changes.Binary = release
		c.StartAll()
		// Each key is pushed to on the node that does not own it.
		receivers := map[string]*testkit.Member{c.KeyOf(stays): changes, c.KeyOf(changes): stays}
		restart := func(binary string) {
			if err := changes.Stop(); err != nil {
				t.Fatal(err)
			}
			changes.Binary = binary
			changes.Start()
			c.AwaitRing(c.Members...)
		}
		plain := map[string]string{}
		change := func() {
			for key, m := range receivers {
				m.Push(key, "1", "?replace=a")
				m.Push(key, "2", "?replace=a")
				m.Push(key, "3", "?edit="+plain[key])
				for _, reader := range c.Members {
					expectVersionsWithoutGap(reader.Node, key, "2", "3")
				}
			}
		}
		for key, m := range receivers {
			plain[key] = m.PushID(key, "0", "")
		}
		change()
		restart(testkit.BinaryPath())
		change()
		restart(release)
		change()
		restart(testkit.BinaryPath())
		change()
	})
}

func TestOldIDsSurviveABackup(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	first := n.PushID("k", "1", "?replace=a")
	n.Push("k", "2", "?replace=a")
	dir := t.TempDir()
	file := filepath.Join(dir, "gopush.backup")
	testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "backup", file, "--admin", n.Admin[0]))
	testkit.RunToEnd(t, exec.Command(testkit.BinaryPath(), "restore", file, "--data", filepath.Join(dir, "data")))
	n = testkit.StartNodeIn(t, dir)
	n.Push("k", "3", "?edit="+first)
	expectVersions(n, "k", "3")
	if a := testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?m=0&k=k"), ""); a.Header.Get("Gopush-Gap") == "" {
		t.Errorf("the edit hides that the restore may have lost messages: %v %s", a.Header, a.Body)
	}
}

func TestXDELDeletesOnlyTheVersionThatItNames(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	handled, unread := n.PushID("k", "1", "?replace=a%3Ab"), n.PushID("k", "2", "?replace=a:b")
	if got := n.AskRedis("XDEL", "k", handled); !strings.Contains(got, "0") {
		t.Errorf("XDEL of a replaced version = %q, want 0", got)
	}
	expectVersions(n, "k", "2")
	n.AskRedis("XDEL", "k", unread)
	expectVersions(n, "k")
}
