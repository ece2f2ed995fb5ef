package access

import (
	"io"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestMetricsShowWhoseMessagesASlowClientMisses(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", `[{"prefix":"ticks:","slow_consumers":"drop"},{"prefix":"other:"}]`)
	subscriber := n.Subscribe("ticks:1")
	pushes := 0.0
	testkit.Eventually(t, "a message is dropped", func() bool {
		for range 20 {
			n.Push("ticks:1", `"`+strings.Repeat("x", 32<<10)+`"`, "?expire=0")
			pushes++
		}
		return n.MetricValue("gopush_dropped_slow_total") > 0
	})

	go io.Copy(io.Discard, subscriber.Conn) // It ends when the test closes the connection.
	testkit.Eventually(t, "the namespace has counted each message as delivered or dropped", func() bool {
		dropped := n.MetricValue(`gopush_namespace_dropped_total{prefix="ticks:"}`)
		return dropped > 0 && dropped+n.MetricValue(`gopush_namespace_deliveries_total{prefix="ticks:"}`) == pushes
	})
	if got := n.MetricText(`gopush_namespace_dropped_total{prefix="other:"}`); got != "0" {
		t.Errorf("another namespace has %q drops, want 0", got)
	}
}
