package pebble

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
)

// diskSpace measures the store's disk, and notices when it is nearly full.
type diskSpace struct {
	cfg            *Config
	lowSpaceErr    atomic.Pointer[error] // non-nil while disk space is low; see checkSpace
	uncheckedBytes int                   // written since the last check; guarded by the commit lock
}

// RegisterMetrics registers gauges for disk capacity planning. The values are read from the disk at
// each scrape. A value that cannot be read is NaN.
func (d *diskSpace) RegisterMetrics(reg prometheus.Registerer) {
	metric.Gauge(reg, "gopush_store_bytes", "Size of the embedded store on disk.", d.diskSize)
	metric.Gauge(reg, "gopush_store_free_bytes", "Free space on the disk of the embedded store.", d.FreeBytes)
	metric.Gauge(reg, "gopush_store_min_free_bytes", "Free disk space that the embedded store requires (min_free_bytes). With less free space, pushes of stored messages fail.",
		func() float64 { return float64(d.cfg.MinFreeBytes) })
}

// diskSize returns the total size of the store's files in bytes, or NaN if it cannot be read.
func (d *diskSpace) diskSize() (sum float64) {
	names, err := d.cfg.FS.List(d.cfg.Dir)
	if err != nil {
		return math.NaN()
	}
	for _, name := range names {
		info, err := d.cfg.FS.Stat(d.cfg.FS.PathJoin(d.cfg.Dir, name))
		// Pebble may remove a file at any time, so errors are ignored.
		if err == nil && !info.IsDir() {
			sum += float64(info.Size())
		}
	}
	return sum
}

// FreeBytes returns the free space on the store's disk, or NaN if it cannot be read. Unlike
// diskSize, it is cheap.
func (d *diskSpace) FreeBytes() float64 {
	usage, err := d.cfg.FS.GetDiskUsage(d.cfg.Dir)
	if err != nil {
		return math.NaN()
	}
	return float64(usage.AvailBytes)
}

// Space returns the free space and the capacity of the store, in bytes. The free space is what the
// store can still take before the disk reaches MinFreeBytes. The capacity is the free space plus
// the size of the store. Files of other programs are not part of the capacity, so an empty store on
// a mostly full disk still counts as empty. Both results are 0 if the disk cannot be read.
func (d *diskSpace) Space() (free, capacity int64) {
	onDisk, size := d.FreeBytes(), d.diskSize()
	if math.IsNaN(onDisk) || math.IsNaN(size) {
		return 0, 0
	}
	free = max(int64(onDisk)-d.cfg.MinFreeBytes, 0)
	return free, free + int64(size)
}

// checkSpace compares the free disk space with MinFreeBytes and updates d.lowSpaceErr.
func (d *diskSpace) checkSpace() {
	if d.cfg.MinFreeBytes == 0 {
		return
	}
	usage, err := d.cfg.FS.GetDiskUsage(d.cfg.Dir)
	if err != nil {
		d.cfg.Log.Debug("free space unknown", "dir", d.cfg.Dir, "error", err)
		return
	}
	wasLow := d.lowSpaceErr.Load() != nil
	if usage.AvailBytes >= uint64(d.cfg.MinFreeBytes) {
		d.lowSpaceErr.Store(nil)
		if wasLow {
			d.cfg.Log.Info("store has room again", "dir", d.cfg.Dir, "free", usage.AvailBytes)
		}
		return
	}
	low := fmt.Errorf("%d bytes free in %s, min_free_bytes is %d: delete messages or other files, or enlarge the disk", usage.AvailBytes, d.cfg.Dir, d.cfg.MinFreeBytes)
	d.lowSpaceErr.Store(&low)
	if !wasLow {
		d.cfg.Log.Warn("store refuses messages", "reason", low)
	}
}

// checksPerReserve sets how often writes trigger a check of the free disk space: once every
// MinFreeBytes/checksPerReserve bytes. Writes thus stop before they use up the reserve of
// MinFreeBytes. The reserve matters because freeing space takes a compaction, which itself needs
// free space. A completely full disk would stay full.
const checksPerReserve = 32

// countWritten counts written bytes and checks the free space after enough of them. The periodic
// check alone is not sufficient, because a backend can write more than MinFreeBytes within one
// tick.
func (d *diskSpace) countWritten(bytes int) {
	d.uncheckedBytes += bytes
	if int64(d.uncheckedBytes) >= d.cfg.MinFreeBytes/checksPerReserve {
		d.uncheckedBytes = 0
		d.checkSpace()
	}
}

// watchLowSpace returns a function that fails if free disk space is low now but was sufficient when
// watchLowSpace was called. In that case the backup is probably being written to the store's own
// disk, and the store would refuse messages until the backup ends.
func (d *diskSpace) watchLowSpace() func() error {
	wasLow := d.lowSpaceErr.Load() != nil
	return func() error {
		d.checkSpace() // Check now, because the backup may finish before the next periodic check.
		if low := d.lowSpaceErr.Load(); low != nil && !wasLow {
			return fmt.Errorf("the disk of the node became too full for messages, so the backup was given up; write it to another disk: %w", *low)
		}
		return nil
	}
}

// probeBytes is how many bytes must fit on the disk before a failed instance is replaced. The test
// is needed because opening an instance writes about as much as a memtable holds.
const probeBytes = 1 << 20

// probeDisk tests whether probeBytes can be written to the disk.
func (d *diskSpace) probeDisk() error {
	name := d.cfg.FS.PathJoin(d.cfg.Dir, "probe")
	f, err := d.cfg.FS.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, probeBytes))
	return errors.Join(err, f.Sync(), f.Close(), d.cfg.FS.Remove(name))
}
