package sse

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
)

func newCrowd(clients int64, nodes int) *Crowd {
	return &Crowd{Clients: func() int64 { return clients }, Nodes: func() int { return nodes }}
}

func TestSpreadIsCoarse(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ pages, nodes, wantPages int }{
		{16, 1, 0}, {17, 1, 32}, {513, 1, 1024}, {1024, 1, 1024}, {1_000_000, 1, 15_000}, {5, 10, 0}, {100, 10, 1024},
	} {
		if got, want := newCrowd(0, tt.nodes).spreadFor(tt.pages), time.Duration(tt.wantPages)*timePerPage; got != want {
			t.Errorf("%d pages on each of %d nodes spread over %v, want %v", tt.pages, tt.nodes, got, want)
		}
	}
}

func TestReturningPagesWaitOnlyInACrowd(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for clients, want := range map[int64]time.Duration{1000: 1024 * timePerPage, 3: 0} {
		c := newCrowd(clients, 1)
		for range 999 {
			c.addReturn(now)
		}
		if got := c.addReturn(now); got != want {
			t.Errorf("with %d clients, return 1,000 gets %v, want %v", clients, got, want)
		}
		if got := c.addReturn(now.Add(time.Minute)); got != 0 {
			t.Errorf("with %d clients, a return after the crowd gets %v, want 0", clients, got)
		}
	}
}

// The element's own schedule runs in simulated time, with the spreads of this package.
func TestCrowdLeavesTheBackendTime(t *testing.T) {
	t.Parallel()
	node := testenv.Program(t, "node")
	spreads := make([]int64, 1001)
	for pages := range spreads {
		spreads[pages] = newCrowd(0, 1).spreadFor(pages).Milliseconds()
	}

	for _, tt := range []struct {
		name                                       string
		pages, keys, downtime, seconds, rate, warm int
	}{
		{"five pages", 5, 1, 0, 600, 1, 0},
		{"one key", 1000, 1, 0, 600, 1, 0},
		{"1,000 keys", 1000, 1000, 0, 600, 1, 0},
		{"one key and a quick restart", 1000, 1, 1000, 300, 1, 0},
		{"one key and a long restart", 1000, 1, 60_000, 300, 1, 0},
		{"one key whose last change is in the restart", 1000, 1, 5000, 103, 1, 0},
		{"1,000 keys and a quick restart", 1000, 1000, 1000, 101, 1, 0},
		{"1,000 keys and a long restart", 1000, 1000, 60_000, 300, 1, 0},
		// The node cannot see this crowd, so the pages have to notice that the backend is slow.
		// Otherwise other requests would wait for all 1,000 pages, which is 20 seconds.
		{"100 keys that each change every second", 1000, 100, 0, 400, 100, 120},
	} {
		t.Run(tt.name, func(t *testing.T) {
			scenario, _ := json.Marshal(map[string]any{
				"pages": tt.pages, "keys": tt.keys, "downtime": tt.downtime, "seconds": tt.seconds, "changesPerSecond": tt.rate,
				"warmUpSeconds": tt.warm, "spreads": spreads, "timePerPage": timePerPage.Milliseconds(), "seed": testenv.Seed(t)%1e9 + 1,
			})
			command := exec.Command(node, "../../../sdk/js/test/live/crowd.js")
			command.Stdin = bytes.NewReader(scenario)
			output, err := command.CombinedOutput()
			var got struct{ Wait, LongestDelay, RightAfter, Wrong int }
			if err != nil || json.Unmarshal(output, &got) != nil {
				t.Fatalf("the simulation fails with %v:\n%s", err, output)
			}

			t.Logf("in simulated milliseconds: %+v", got)
			maxWait := 1000
			if tt.rate > 1 {
				maxWait = 5000
			}
			if got.Wait >= maxWait {
				t.Errorf("5 %% of the other requests wait at least %d ms", got.Wait)
			}
			if got.Wrong > 0 || got.RightAfter > 60_000 {
				t.Errorf("%d pages stay wrong, and the others are right after %d ms", got.Wrong, got.RightAfter)
			}
			if tt.pages == 5 && got.LongestDelay >= 1000 {
				t.Errorf("a change appears after %d ms", got.LongestDelay)
			}
		})
	}
}
