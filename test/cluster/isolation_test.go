package cluster

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestOnlyOneOfTwoNodesWithoutANetworkIsReady(t *testing.T) {
	t.Parallel()
	for _, order := range []string{"one after the other", "together"} {
		t.Run(order, func(t *testing.T) {
			t.Parallel()
			flags := []string{"--cluster.session-timeout", testkit.WaitTimeout.String()}
			c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Registry: storeRegistry, Idle: true, Flags: flags})
			owner, newcomer := c.Members[0], c.Members[1]
			owner.Proxy.Ln.Close()
			newcomer.Proxy.Ln.Close()
			if order == "together" {
				awaitStart := owner.Launch()
				newcomer.Start()
				if err := awaitStart(); err != nil {
					t.Fatal(err)
				}
			} else {
				owner.Start()
				newcomer.Start()
			}
			testkit.Eventually(t, "one node is ready, and the other one names the cause", func() bool {
				if order == "together" {
					owner, newcomer = newcomer, owner
				}
				return owner.Readyz().Status == 200 && strings.Contains(newcomer.Readyz().Body, "check the firewall")
			})
			c.AwaitRing(owner)
			for _, key := range testkit.NumberRange(1, 20) {
				owner.Push(key, "1", "")
			}
			if err := owner.Stop(); err != nil {
				t.Fatal(err)
			}
			c.AwaitRing(newcomer)
		})
	}
}
