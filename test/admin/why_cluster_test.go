package admin

import (
	"slices"
	"testing"

	"gopush/internal/testkit"
)

// Any node answers /v1/why for the whole cluster. If a node that may have relevant records does not
// respond, the outcome is "unknown".
func TestWhyInCluster(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{})
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	p := n2.SubscribeFrom("127.0.0.2", "k", "", "")
	first := n1.PushID("k", "1", "")
	p.Next()
	n3.ExpectWhy("k", first, "delivered", "(TCP, n2)")
	p.Close()
	testkit.Eventually(t, "the client has disconnected", func() bool { return len(n2.Connections("?key=k", "").Connections) == 0 })
	id := n1.PushID("k", "2", "")
	n3.ExpectWhy("k", id, "waiting")
	n3.SubscribeFrom("127.0.0.2", "k", "", numericID(t, first)).Next()
	n1.ExpectWhy("k", id, testkit.DeliveredOrLate)

	lost := n1.PushID("nobody", "3", "")
	resume := n2.Suspend()
	defer resume()
	if a := n1.ExpectWhy("nobody", lost, "unknown", "n2 did not answer"); !slices.Equal(a.Missing, []string{"n2"}) {
		t.Errorf("missing are %q, want n2", a.Missing)
	}
}

// A client whose node is killed reconnects to another node. /v1/why counts it as one client, even
// after the killed node is back and reports the old connection.
func TestWhyCountsMovedClientOnce(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{})
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	key := c.KeysOf(n1, 1)[0]
	n2.SubscribeFrom("127.0.0.2", key, "", "")
	testkit.Eventually(t, "the record of the connection is written", func() bool { return n2.MetricValue("gopush_connection_records_total") > 1 })
	n2.Kill()
	p := n3.SubscribeFrom("127.0.0.2", key, "", "")
	id := n1.PushID(key, "1", "")
	p.Next()
	n2.Start()
	c.AwaitRing(c.Members...)
	n1.ExpectWhy(key, id, "delivered", "Delivered. The client was connected")
}
