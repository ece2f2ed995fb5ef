package clients

import (
	"testing"

	"gopush/internal/testkit"
)

func TestWhyDoesNotReportFilteredMessageAsDelivered(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	t.Run("connected", func(t *testing.T) {
		testkit.OpenStream(t, n.Public[0], "/v1/sub/a?filter=urgent")
		n.ExpectWhy("a", n.PushID("a", "1", "?expire=600"), "unknown", "tag filter")
	})
	var id string
	t.Run("before the client leaves", func(t *testing.T) {
		s := testkit.OpenStream(t, n.Public[0], "/v1/sub/b?filter=urgent")
		id = n.PushID("b", "1", "?expire=600")
		n.Push("b", "2", "?tag=urgent:yes")
		s.Expect("b", "2")
	})
	testkit.Eventually(t, "both clients have left", func() bool { return len(n.Connections("", "").Connections) == 0 })
	n.ExpectWhy("b", id, "unknown", "tag filter")
}
