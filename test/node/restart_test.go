package node

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
)

// A paced drain gives all subscribers the same retry time, because they leave one after another.
func TestSingleNodeSpreadsTheReturnOfItsSubscribers(t *testing.T) {
	t.Parallel()
	for rate, wantSpread := range map[string]bool{"1000": true, "999": false} {
		n := testkit.StartNode(t, "--drain-rate", rate)
		var subscribers []*testkit.WSConn
		for range 20 {
			subscribers = append(subscribers, n.SubscribeWS("k", "&ver=1&mid=0"))
		}
		n.Push("k", "1", "")
		ended := make(chan error, 1)
		go func() { ended <- n.Terminate() }()
		times := map[int]bool{}
		for _, s := range subscribers {
			if m := s.Next(); string(m.Msg) != "1" {
				t.Fatalf("a subscriber gets %+v, want the acknowledged message", m)
			}
			var milliseconds int
			reason := s.ExpectClose(1001)
			if _, err := fmt.Sscanf(reason, "draining, retry-after-ms=%d", &milliseconds); err != nil || milliseconds < 1000 {
				t.Fatalf("the reason is %q, want a retry time of at least a second", reason)
			}
			times[milliseconds] = true
			s.Close()
		}
		if err := <-ended; err != nil || (len(times) > 1) != wantSpread {
			t.Errorf("with drain_rate %s, the node ends with %v after %d different retry times", rate, err, len(times))
		}
	}
}
