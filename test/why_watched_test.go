package test

import "testing"

// An administrator who watches a key does not count as a client. A message that only the
// administrator has seen is still waiting.
func TestWhyIgnoresWatchingAdministrator(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	watching := openStream(t, n.admin[0], "/v1/sub/k")
	id := n.pushID("k", `"a"`, "")
	watching.expect("k", `"a"`)
	n.expectWhy("k", id, "waiting")
	openStream(t, n.public[0], "/v1/sub/k?after=0").expect("k", `"a"`)
	n.expectWhy("k", id, deliveredOrLate)
}
