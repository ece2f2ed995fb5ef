package cluster_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A pattern's subscriber receives a message exactly once, even if a node stored it without owning
// the key.
func TestPatternReceivesNonOwnerWriteOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, _, nodes := startThreeNodes(t)
		key := ownedKeys(nodes)[2]
		nodes[2].subscribe(t, key)
		if _, _, err := nodes[0].SubscribePattern(nodes[0].sink.id, "key*", 1); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "the pattern is followed", func() bool {
			a, _ := nodes[1].CountPatterns(t.Context())
			b, _ := nodes[2].CountPatterns(t.Context())
			return a == 1 && b == 1
		})
		nodes[1].storeLocally(t, key, "1")
		nodes[2].wantPayloads(t, key, "1")
		nodes[2].push(t, key, "2", time.Minute)
		waitFor(t, "the pattern has received both messages", func() bool {
			got := payloadsOf(nodes[0].sink.messages("key*"))
			return slices.Contains(got, "1") && slices.Contains(got, "2")
		})
		// The messages come from two nodes over separate links, so they may arrive in either order.
		if got := payloadsOf(nodes[0].sink.messages("key*")); len(got) != 2 {
			t.Errorf("the pattern's subscriber received %q, want 1 and 2", got)
		}
	})
}
