package admin

import (
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
)

// The metrics that a real node reports on a full disk trigger the alerts.
func TestFullDiskFiresAlerts(t *testing.T) {
	t.Parallel()
	dir := testkit.MountSmallDisk(t, 64)
	n := testkit.StartNodeIn(t, dir, "--min-free-bytes", "8MiB")
	healthy := scrapeMetrics(n)
	if free, size := n.MetricValue("gopush_store_free_bytes"), n.MetricValue("gopush_store_bytes"); free+size > 64<<20 || free < 16<<20 || size == 0 {
		t.Errorf("on a disk of 64 MiB, %v bytes are free and the store has %v", free, size)
	}

	testkit.FillDisk(t, filepath.Join(dir, "fill"), 1<<30)
	testkit.Eventually(t, "the store is not healthy", func() bool { return n.MetricText("gopush_store_healthy") == "0" })
	if free := n.MetricText("gopush_store_free_bytes"); free != "0" {
		t.Errorf("gopush_store_free_bytes is %s on a full disk", free)
	}
	n.ExpectProblems("store_unhealthy", "disk_nearly_full")
	recordedHistory("n1", healthy, scrapeMetrics(n)).expect(t, firedQuery("59m"), firedQuery("1h59m", "GopushStoreUnhealthy", "GopushDiskNearlyFull"))
}
