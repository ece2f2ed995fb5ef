package node

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"gopush/internal/testenv"
	"gopush/internal/testkit"
)

// TestBenchGrow checks that "gopush bench grow" completes with a small store and reports no lost
// messages.
func TestBenchGrow(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), testkit.BinaryPath(), "bench", "grow", "--keys", "1000,2000", "--during", "100ms", "--json")
	var output strings.Builder
	cmd.Stderr = &output
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("gopush bench grow: %v\n%s%s", err, out, output.String())
	}
	var report struct {
		Steps []struct {
			Keys            int     `json:"keys"`
			PushesPerSecond float64 `json:"pushes_per_second"`
			Disk            float64 `json:"disk_bytes"`
			Lost            int     `json:"lost"`
		} `json:"steps"`
	}
	if err := json.Unmarshal(out, &report); err != nil {
		t.Fatalf("%v in %s", err, out)
	}
	if len(report.Steps) != 2 {
		t.Fatalf("it has %d steps, want 2: %s", len(report.Steps), out)
	}
	for _, s := range report.Steps {
		if s.PushesPerSecond <= 0 || s.Disk < float64(s.Keys*10*128) || s.Lost != 0 {
			t.Errorf("with %d keys: %+v", s.Keys, s)
		}
	}
}
