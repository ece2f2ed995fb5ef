package node

import (
	"testing"

	"gopush/internal/testkit/testenv"
)

// TestBenchGrow checks that "gopush bench grow" completes with a small store and reports no lost
// messages.
func TestBenchGrow(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var report struct {
		Steps []struct {
			Keys            int     `json:"keys"`
			PushesPerSecond float64 `json:"pushes_per_second"`
			Disk            float64 `json:"disk_bytes"`
			Lost            int     `json:"lost"`
		} `json:"steps"`
	}
	runBench(t, "grow --keys 1000,2000 --during 100ms", &report)
	if len(report.Steps) != 2 {
		t.Fatalf("it has %d steps, want 2: %+v", len(report.Steps), report)
	}
	for _, s := range report.Steps {
		// Each key has 10 payloads of 128 bytes. The store may have compressed them already, but
		// more than a quarter of their bits are random.
		minDisk := float64(s.Keys * 10 * 128 / 4)
		if s.PushesPerSecond <= 0 || s.Disk < minDisk || s.Lost != 0 {
			t.Errorf("with %d keys: %+v", s.Keys, s)
		}
	}
}
