package cluster_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// After an outage, a registry keeps reporting all known nodes for a while, even one that has left.
// That node must still give up its keys, and tell the new owners of its last messages.
func TestLeaveDoesNotWaitForTheRegistrysReport(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes := startThreeNodes(t)
		leaving, key := nodes[2], ownedKeys(nodes)[2]
		leaving.registry.setReporting(false)
		leaving.registry.remove()
		waitFor(t, "the key moves", func() bool { return nodes[0].Owns(key) || nodes[1].Owns(key) })
		for _, n := range nodes[:2] {
			n.subscribe(t, key)
		}

		if r := leaving.push(t, key, "1", time.Minute); r.Err != nil {
			t.Fatal(r.Err)
		}
		if err := leaving.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		if leaving.Owns(key) {
			t.Error("the node still owns a key after Leave")
		}
		for _, n := range nodes[:2] {
			n.wantPayloads(t, key, "1")
		}
	})
}
