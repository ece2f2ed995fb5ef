package web_test

import (
	"context"
	"testing"

	"gopush/internal/base/fair"
)

// The description of a key waits for other nodes, and must not keep memory from reads meanwhile.
func TestOnlyLongAnswersReserveMemory(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]int{"/v1/keys/k": 0, "/v1/keys/k/messages": 2 << 20} {
		n, reserved := newFakeNode(), -1
		n.ReserveRead = func(ctx context.Context, _ fair.Address, _ string, maxBytes int) (context.Context, func(), error) {
			reserved = maxBytes
			return ctx, func() {}, nil
		}
		if w := doRequest(loopback.admin(n.Config), "GET", path, ""); w.Code != 200 || reserved != want {
			t.Errorf("GET %s got %d and reserved %d bytes, want 200 and %d", path, w.Code, reserved, want)
		}
	}
}
