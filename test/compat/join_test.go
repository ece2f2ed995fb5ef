package compat

import (
	"testing"
	"time"

	"gopush/internal/testkit"
)

// One and then two gopush nodes join a gopush-cluster and leave it again. Meanwhile backends push
// through a web process of gopush-cluster, and its clients reconnect as their keys move. At every
// stage, the web process must be able to read each message whose push it acknowledged ("ret":0).
func TestGopushJoinsAGopushClusterAndLeavesIt(t *testing.T) {
	t.Parallel()
	zooKeeper := testkit.StartZooKeeper(t)
	o := newOriginals(t, zooKeeper.Addr, "/test")
	o.startMessages()
	o.startComet("comet1")
	o.startComet("comet2")
	web := o.startWeb()
	web.awaitNodes(1, "comet1", "comet2")
	testkit.Eventually(t, "the comet processes know their ring", func() bool { return web.push("key 0", "0", 0) == retOK && web.push("key 1", "0", 0) == retOK })
	load := web.startLoad(60, 3)
	const each = 2 * time.Second
	time.Sleep(each)
	load.checkStored("without gopush")

	c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Idle: true, Flags: []string{"--legacy-rpc", "on"}, Registry: func(*testkit.Cluster) string { return zooKeeper.Setting() }})
	one, two := c.Members[0], c.Members[1]
	one.Start()
	web.awaitNodes(2, "comet1", "comet2", "n1")
	time.Sleep(each)
	load.checkStored("with one node")
	two.Start()
	web.awaitNodes(3, "comet1", "comet2", "n1", "n2")
	time.Sleep(each)
	load.checkStored("with two nodes")
	if err := one.Stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	web.awaitNodes(2, "comet1", "comet2", "n2")
	time.Sleep(each)
	load.checkStored("after the first has left")
	if err := two.Stop(); err != nil {
		t.Errorf("stop: %v", err)
	}
	web.awaitNodes(1, "comet1", "comet2")
	time.Sleep(each)
	load.checkStored("after both have left")
	one.Start()
	web.awaitNodes(2, "comet1", "comet2", "n1")
	time.Sleep(each)
	load.stop()
	load.checkStored("after one has come again")
	t.Logf("clients have not seen %d stored messages yet: those were pushed while their key moved", load.countUnreceived())
}
