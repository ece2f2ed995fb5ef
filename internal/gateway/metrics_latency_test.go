package gateway_test

import (
	"slices"
	"testing"
	"time"

	"gopush/internal/gateway"
)

// The bounds are sorted, and there is one extra bucket for longer latencies.
func TestLatencyBounds(t *testing.T) {
	t.Parallel()
	bounds := gateway.LatencyBounds()
	if !slices.IsSorted(bounds) || bounds[0] > 100*time.Microsecond || bounds[len(bounds)-1] < 10*time.Second {
		t.Errorf("the bounds are %v", bounds)
	}
	if n := len(new(gateway.Latencies).Counts(nil)); n != len(bounds)+1 {
		t.Errorf("%d buckets have %d bounds", n, len(bounds))
	}
}
