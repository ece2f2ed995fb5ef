package admin

import (
	"testing"

	"gopush/internal/testkit"
)

func TestStatusReportsALimitAt80Percent(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--max-patterns", "5")
	subscriber := n.RedisClient(t).PSubscribe(t.Context())
	for i, pattern := range []string{"a*", "b*", "c*", "d*"} {
		if n.MetricValue("gopush_limit_near") != 0 {
			t.Errorf("%d of 5 patterns count as near the limit", i)
		}
		if err := subscriber.PSubscribe(t.Context(), pattern); err != nil {
			t.Fatal(err)
		}
		if _, err := subscriber.Receive(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	n.ExpectProblems("limit_near")
	subscriber.Close()
	n.ExpectProblems()
}
