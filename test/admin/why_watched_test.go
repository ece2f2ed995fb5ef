package admin

import (
	"testing"

	"gopush/internal/testkit"
)

// An administrator who watches a key does not count as a client. If only the administrator has seen
// a message, /v1/why reports the outcome "waiting".
func TestWhyIgnoresWatchingAdministrator(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	watching := testkit.OpenStream(t, n.Admin[0], "/v1/sub/k")
	id := n.PushID("k", `"a"`, "")
	watching.Expect("k", `"a"`)
	n.ExpectWhy("k", id, "waiting")
	testkit.OpenStream(t, n.Public[0], "/v1/sub/k?after=0").Expect("k", `"a"`)
	n.ExpectWhy("k", id, testkit.DeliveredOrLate)
}
