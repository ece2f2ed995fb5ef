package test

import "testing"

// An administrator who watches a key does not count as a client. A message that only the
// administrator has seen is still waiting.
func TestWhyIgnoresWatchingAdministrator(t *testing.T) {
	t.Parallel()
	n := StartNode(t)
	watching := OpenStream(t, n.Admin[0], "/v1/sub/k")
	id := n.PushID("k", `"a"`, "")
	watching.Expect("k", `"a"`)
	n.ExpectWhy("k", id, "waiting")
	OpenStream(t, n.Public[0], "/v1/sub/k?after=0").Expect("k", `"a"`)
	n.ExpectWhy("k", id, DeliveredOrLate)
}
