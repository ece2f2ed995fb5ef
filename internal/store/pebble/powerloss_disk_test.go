package pebble_test

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// crashableFS is a MemFS that can be cloned during writes. A plain MemFS may deadlock then, because
// its ReuseForWrite takes a lock twice.
type crashableFS struct{ *vfs.MemFS }

func (c crashableFS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := c.Rename(from, to); err != nil {
		return nil, err
	}
	return c.OpenReadWrite(to, category)
}

// powerFailure simulates a power failure at a chosen disk operation, by cloning the disk as the
// failure would leave it. Later operations continue on the original disk so that the store can shut
// down normally, but their effects are ignored.
type powerFailure struct {
	disk    crashableFS
	at      int64        // number of the operation at which the power fails
	percent int          // percentage of the unsynced data that survives
	rng     *rand.Rand   // used only by cutPower
	freeze  func(func()) // runs its argument while no results are being recorded

	failFrom, failTo atomic.Int64 // The disk operations with numbers in [failFrom, failTo) fail.
	failErr          error        // the error that the failing operations return

	ops         atomic.Int64
	lost        chan struct{} // closed at the power failure
	crashedDisk *vfs.MemFS    // the disk after the failure; valid once p.lost is closed
}

// fs returns the file system on which the power failure is simulated.
func (p *powerFailure) fs() vfs.FS { return errorfs.Wrap(p.disk, errorfs.InjectorFunc(p.onOperation)) }

func (p *powerFailure) onOperation(op errorfs.Op) error {
	n := p.ops.Add(1)
	switch at := p.at; {
	case n == at:
		p.cutPower()
	case n > at:
		// Wait until the disk is cloned. Otherwise the clone could miss a file that is removed
		// after the power failure.
		<-p.lost
	}
	if n >= p.failFrom.Load() && n < p.failTo.Load() && (isChange(op) || isRead(op)) && !p.isLost() {
		return p.failErr
	}
	return nil
}

// failSoon schedules a few failing operations in the near future.
func (p *powerFailure) failSoon(rng *rand.Rand) {
	from := p.ops.Load() + 1 + rng.Int64N(500)
	p.failTo.Store(from + 1 + rng.Int64N(6))
	p.failFrom.Store(from)
}

// cutPower simulates the power failure.
func (p *powerFailure) cutPower() {
	p.freeze(func() {
		p.crashedDisk = p.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: p.percent, RNG: p.rng})
		p.applySomeRemovals()
		close(p.lost)
	})
}

// cutPowerNow simulates the power failure unless it has already happened.
func (p *powerFailure) cutPowerNow() {
	p.at = 0
	if !p.isLost() {
		p.cutPower()
	}
}

func (p *powerFailure) isLost() bool {
	select {
	case <-p.lost:
		return true
	default:
		return false
	}
}

// applySomeRemovals repeats some of the unsynced file removals on the cloned disk. A real power
// failure may preserve such removals, but cloning a MemFS undoes all of them.
func (p *powerFailure) applySomeRemovals() {
	present, _ := p.disk.List(dataDir) // empty if the directory does not exist yet
	left, _ := p.crashedDisk.List(dataDir)
	slices.Sort(left)
	for _, name := range left {
		if !slices.Contains(present, name) && p.rng.IntN(100) < p.percent {
			if err := p.crashedDisk.Remove(p.crashedDisk.PathJoin(dataDir, name)); err != nil {
				panic(err)
			}
		}
	}
	// Make the resulting state durable.
	if dir, err := p.crashedDisk.OpenDir(dataDir); err == nil {
		_ = dir.Sync()
		_ = dir.Close()
	}
}
