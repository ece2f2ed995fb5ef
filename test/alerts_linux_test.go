package test

import (
	"path/filepath"
	"testing"
)

// The metrics that a real node reports on a full disk trigger the alerts.
func TestAlertsOfAFullDisk(t *testing.T) {
	t.Parallel()
	dir := smallDisk(t, 64)
	n := serveIn(t, dir, "--min-free-bytes", "8MiB")
	well := n.scrape()
	if free, size := n.count("gopush_store_free_bytes"), n.count("gopush_store_bytes"); free+size > 64<<20 || free < 16<<20 || size == 0 {
		t.Errorf("on a disk of 64 MiB, %v bytes are free and the store has %v", free, size)
	}

	fill(t, filepath.Join(dir, "fill"), 1<<30)
	eventually(t, "the store is not healthy", func() bool { return n.metric("gopush_store_healthy") == "0" })
	if free := n.metric("gopush_store_free_bytes"); free != "0" {
		t.Errorf("gopush_store_free_bytes is %s on a full disk", free)
	}
	n.expectProblems("store_unhealthy", "disk_nearly_full")
	recorded("n1", well, n.scrape()).expect(t, fired("59m"), fired("1h59m", "GopushStoreUnhealthy", "GopushDiskNearlyFull"))
}
