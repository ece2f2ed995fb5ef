package pebble_test

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// crashable is a MemFS that can be cloned during writes. A plain MemFS may deadlock then, because
// its ReuseForWrite takes a lock twice.
type crashable struct{ *vfs.MemFS }

func (c crashable) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := c.Rename(from, to); err != nil {
		return nil, err
	}
	return c.OpenReadWrite(to, category)
}

// power simulates a power failure at a chosen disk operation, by cloning the disk as the failure
// would leave it. Later operations continue on the original disk so that the store can shut down
// normally, but their effects are ignored.
type power struct {
	disk    crashable
	at      int64        // number of the operation at which the power fails
	percent int          // percentage of the unsynced data that survives
	rng     *rand.Rand   // used only by take
	freeze  func(func()) // runs its argument while no results are being recorded

	failFrom, failTo atomic.Int64 // range of the operations that fail
	fails            error        // the error of those operations

	ops  atomic.Int64
	lost chan struct{} // closed at the power failure
	left *vfs.MemFS    // the disk after the failure; valid once p.lost is closed
}

// cut returns the file system on which the power failure is simulated.
func (p *power) cut() vfs.FS { return errorfs.Wrap(p.disk, errorfs.InjectorFunc(p.operation)) }

func (p *power) operation(op errorfs.Op) error {
	n := p.ops.Add(1)
	switch at := p.at; {
	case n == at:
		p.take()
	case n > at:
		<-p.lost // wait for the clone, or later removals would end up in it
	}
	if n >= p.failFrom.Load() && n < p.failTo.Load() && (isChange(op) || isRead(op)) && !p.gone() {
		return p.fails
	}
	return nil
}

// failSoon schedules a few failing operations in the near future.
func (p *power) failSoon(rng *rand.Rand) {
	from := p.ops.Load() + 1 + rng.Int64N(500)
	p.failTo.Store(from + 1 + rng.Int64N(6))
	p.failFrom.Store(from)
}

// take simulates the power failure.
func (p *power) take() {
	p.freeze(func() {
		p.left = p.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: p.percent, RNG: p.rng})
		p.removeSome()
		close(p.lost)
	})
}

// takeNow simulates the power failure unless it has already happened.
func (p *power) takeNow() {
	if p.at = 0; !p.gone() {
		p.take()
	}
}

func (p *power) gone() bool {
	select {
	case <-p.lost:
		return true
	default:
		return false
	}
}

// removeSome applies some of the unsynced file removals to the cloned disk, because cloning a MemFS
// undoes all of them.
func (p *power) removeSome() {
	there, _ := p.disk.List(dataDir) // empty if the directory does not exist yet
	left, _ := p.left.List(dataDir)
	slices.Sort(left)
	for _, name := range left {
		if !slices.Contains(there, name) && p.rng.IntN(100) < p.percent {
			if err := p.left.Remove(p.left.PathJoin(dataDir, name)); err != nil {
				panic(err)
			}
		}
	}
	// Make the resulting state durable.
	if dir, err := p.left.OpenDir(dataDir); err == nil {
		_ = dir.Sync()
		_ = dir.Close()
	}
}
