package compat

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// gopush takes over from a running gopush-cluster, while the ZooKeeper entries of gopush are
// protected by ACLs. A comet process that starts later must receive the current ring. The HTTP
// paths of gopush must return the messages that the message process stored, and a killed node must
// soon disappear from the ring.
func TestGopushTakesOverFromAGopushCluster(t *testing.T) {
	t.Parallel()
	zooKeeper := testkit.StartZooKeeper(t)
	o := newOriginals(t, zooKeeper.Addr, "/test")
	o.startMessages()
	o.startComet("comet1")
	web := o.startWeb()
	web.awaitNodes(1, "comet1")
	testkit.Eventually(t, "the comet process knows its ring", func() bool { return web.push("k", `"before"`, 600) == retOK })

	c := testkit.NewCluster(t, testkit.ClusterConfig{
		HasFaults: true,
		Nodes:     2, Idle: true, Registry: func(*testkit.Cluster) string { return zooKeeper.Setting() },
		Flags: []string{"--legacy-rpc", "on", "--cluster.registry-username", "gopush", "--cluster.registry-password", "of the registry"},
	})
	c.Members[0].Start()
	web.awaitNodes(2, "comet1", "n1")
	o.startComet("comet2")
	web.awaitNodes(2, "comet1", "comet2", "n1")
	for _, key := range keysOwnedBy(web, "comet2", 10) {
		testkit.Eventually(t, "comet2 accepts pushes to "+key, func() bool { return web.push(key, `"x"`, 600) == retOK })
	}

	answer, err := http.Get(c.Members[0].PublicURL("/1/msg/get?k=k&m=0"))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if got, _ := io.ReadAll(answer.Body); !strings.Contains(string(got), `"msgs":[{"msg":"before",`) {
		t.Errorf("/1/msg/get of gopush answers %s, want what the message process has", got)
	}

	c.Members[1].Start()
	web.awaitNodes(3, "comet1", "comet2", "n1", "n2")
	killed := time.Now()
	c.Members[0].Kill()
	web.awaitNodes(2, "comet1", "comet2", "n2")
	t.Logf("a killed node is named for %v, with a session timeout of %v", time.Since(killed).Round(time.Millisecond), testkit.SessionTimeout)
}

// keysOwnedBy returns count keys that node owns in the web process's ring.
func keysOwnedBy(w *originalWeb, node string, count int) (keys []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := 0; len(keys) < count; i++ {
		if key := "k" + strings.Repeat("x", i%50) + string(rune('a'+i%26)); w.ring.owner(key) == node && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}
