package admin

import (
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
)

// A metric gives the time of the last successful reload, so operators can see whether all nodes
// have the new configuration.
func TestMetricHasTimeOfLastReload(t *testing.T) {
	t.Parallel()
	const loaded = "gopush_config_loaded_timestamp_seconds"
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, []byte(`log_level = "info"`))
	n := testkit.StartNode(t, "--config", file)
	started := n.MetricValue(loaded)
	n.Reload(`msg="configuration reloaded"`)
	reloaded := n.MetricValue(loaded)
	if started == 0 || reloaded <= started {
		t.Errorf("%s is %f after the start and %f after a reload, want a later time", loaded, started, reloaded)
	}
	testkit.WriteFile(t, file, []byte(`log_level = "loud"`))
	n.Reload(`msg="configuration not reloaded; the old one stays"`)
	if now := n.MetricValue(loaded); now != reloaded {
		t.Errorf("%s is %f after a reload that failed, want %f as before", loaded, now, reloaded)
	}
}
