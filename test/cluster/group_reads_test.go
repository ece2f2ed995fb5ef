package cluster

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// lateRead is an XREADGROUP that the network delays between its node and the store. The group has
// one new message.
type lateRead struct {
	t             *testing.T
	slow, healthy *testkit.Member
	network       *testkit.FaultProxy // between the slow node and the store
	key           string
}

func newLateRead(t *testing.T, cfg testkit.ClusterConfig, storeTimeout time.Duration) *lateRead {
	cfg.Nodes, cfg.Idle = 2, true
	cfg.Flags = []string{"--cluster.session-timeout", "30s"}
	c := testkit.NewCluster(t, cfg)
	r := &lateRead{t: t, healthy: c.Members[0], slow: c.Members[1]}
	ready := r.healthy.Launch()
	r.network = routeStore(c)
	r.slow.Flags = []string{"--store-timeout", storeTimeout.String()}
	r.slow.Start()
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	c.AwaitRing(c.Members...)

	r.key = c.KeyOf(r.healthy)
	r.healthy.AskRedis("XGROUP", "CREATE", r.key, "g", "0", "MKSTREAM")
	r.readAtHealthyNode(">") // Redis now knows the script, so it can run the delayed call.
	r.healthy.AskRedis("XADD", r.key, "*", "msg", "hello")
	return r
}

// start sends the command to the slow node, and returns its connection.
func (r *lateRead) start() *testkit.RawConn {
	r.network.HoldRequests("the-consumer")
	client := r.slow.DialPublic()
	client.Send(testkit.EncodeCommand("XREADGROUP", "GROUP", "g", "the-consumer", "BLOCK", "0", "STREAMS", r.key, ">"))
	testkit.Eventually(r.t, "the read is on its way", func() bool { return r.network.HeldRequests.Load() > 0 })
	testkit.WaitOut(r.t, time.Millisecond) // Later calls get a later time.
	return client
}

func (r *lateRead) readAtHealthyNode(id string) string {
	return r.healthy.AskRedis("XREADGROUP", "GROUP", "g", "the-consumer", "STREAMS", r.key, id)
}

// overtake reads the consumer's pending messages, and then lets the delayed read reach the store.
func (r *lateRead) overtake() {
	r.t.Helper()
	if reply := r.readAtHealthyNode("0"); strings.Contains(reply, "hello") {
		r.t.Fatalf("the pending messages are %q, want none", reply)
	}
	r.network.Release()
}

// expectMessageIsNew checks that the delayed read has not taken the message.
func (r *lateRead) expectMessageIsNew() {
	r.t.Helper()
	r.slow.Stop() // The node first finishes its calls of the store.
	if reply := r.readAtHealthyNode(">"); !strings.Contains(reply, "hello") {
		r.t.Errorf("XREADGROUP > at the other node = %q, want the message", reply)
	}
}

func TestLateGroupReadTakesNothingAfterDisconnect(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		r := newLateRead(t, cfg, testkit.WaitTimeout)
		r.start().Close()
		testkit.Eventually(t, "the node notices the disconnect", func() bool {
			return r.slow.MetricValue("gopush_redis_connections_blocked") == 0
		})
		r.overtake()
		r.expectMessageIsNew()
	})
}

func TestLateGroupReadTakesNothingAfterTimeout(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		r := newLateRead(t, cfg, 4*time.Second)
		r.start().ExpectMatch(`^-`, 1)
		r.overtake()
		r.expectMessageIsNew()
	})
}

// Several connections may use the name of one consumer at the same time.
func TestLateGroupReadServesWaitingClient(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		r := newLateRead(t, cfg, testkit.WaitTimeout)
		client := r.start()
		r.overtake()
		client.ExpectMatch(`hello\r\n$`, 13)
	})
}
