package apps

import (
	"testing"

	"gopush/internal/testkit"
)

// Otherwise the device would resume from further and further back, and its user would be woken for
// messages that the app has not asked for.
func TestPongAcknowledgesFilteredMessages(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, deviceFlags()...)
	c := connectPongClient(t, n, "ann", devicePhone)
	c.ask("subscribe", `{"channel":"in:a","tf":{"key":"urgent","cmp":"ex"}}`)
	c.pongUntil(n, "in:a", "ann", "phone", devicePush(n, "in:a", 1, 3))
}
