package test

import (
	"slices"
	"testing"
)

// Any node answers for the whole cluster. If a node that may know more does not respond, the
// outcome is unknown.
func TestWhyInCluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{})
	n1, n2, n3 := c.members[0], c.members[1], c.members[2]
	p := n2.subscribeFrom("127.0.0.2", "k", "", "")
	first := n1.pushID("k", "1", "")
	p.next()
	n3.expectWhy("k", first, "delivered", "(TCP, n2)")
	p.Close()
	eventually(t, "the client is gone", func() bool { return len(n2.connections("?key=k", "").Connections) == 0 })
	id := n1.pushID("k", "2", "")
	n3.expectWhy("k", id, "waiting")
	n3.subscribeFrom("127.0.0.2", "k", "", numericID(t, first)).next()
	n1.expectWhy("k", id, deliveredOrLate)

	lost := n1.pushID("nobody", "3", "")
	resume := n2.suspend()
	defer resume()
	if a := n1.expectWhy("nobody", lost, "unknown", "n2 did not answer"); !slices.Equal(a.Missing, []string{"n2"}) {
		t.Errorf("missing are %q, want n2", a.Missing)
	}
}

// A client whose node is killed reconnects to another node. It counts as one client, even after the
// killed node is back and reports the old connection.
func TestWhyCountsMovedClientOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{})
	n1, n2, n3 := c.members[0], c.members[1], c.members[2]
	key := c.keysOf(n1, 1)[0]
	n2.subscribeFrom("127.0.0.2", key, "", "")
	eventually(t, "the record of the connection is written", func() bool { return n2.metricValue("gopush_connection_records_total") > 1 })
	n2.kill()
	p := n3.subscribeFrom("127.0.0.2", key, "", "")
	id := n1.pushID(key, "1", "")
	p.next()
	n2.start()
	c.awaitRing(c.members...)
	n1.expectWhy(key, id, "delivered", "Delivered. The client was connected")
}
