package apps

import (
	"testing"

	"gopush/internal/testkit"
)

// An event that arises right after the leader has failed must reach the webhook through the next
// leader.
func TestEventsWaitForTheNextLeader(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*testing.T, *testkit.Member){
		"killed": func(_ *testing.T, m *testkit.Member) { m.Kill() },
		"frozen": func(t *testing.T, m *testkit.Member) { t.Cleanup(m.Suspend()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startWebhookReceiver(t)
			leader, others := startEventsCluster(t, r, testkit.ClusterConfig{Direct: true, Registry: func(*testkit.Cluster) string { return "store" }})
			fail(t, leader)
			connectForEvents(t, others[0].Node, "ann")
			connectForEvents(t, others[1].Node, "bob")
			r.await(cameOnline, "ann", "bob")
		})
	}
}
