//go:build proof

package fault

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// kind is a set of kinds of operations on files.
type kind uint8

const (
	reads kind = 1 << iota
	writes
	syncs
)

// kindOf returns the kind of an operation, or 0 for an operation that never fails.
func kindOf(op errorfs.OpKind) kind {
	switch op {
	case errorfs.OpFileRead, errorfs.OpFileReadAt, errorfs.OpOpen:
		return reads
	case errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpCreate, errorfs.OpReuseForWrite, errorfs.OpLink, errorfs.OpRename, errorfs.OpRemove:
		return writes
	case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
		return syncs
	}
	return 0
}

// disk is an errorfs.Injector that delays file operations or makes them fail.
type disk struct {
	mu      sync.Mutex // guards all below
	failing kind
	err     error
	slower  time.Duration // extra delay for each sync
	stalled chan struct{} // non-nil while writes and syncs are blocked; closed to resume them
}

func (d *disk) String() string { return "faults" }

// MaybeError implements errorfs.Injector.
func (d *disk) MaybeError(op errorfs.Op) error {
	k := kindOf(op.Kind)
	slower, stalled := d.delays()
	if k&syncs != 0 && slower > 0 {
		time.Sleep(slower)
	}
	if k&(writes|syncs) != 0 && stalled != nil {
		<-stalled
	}
	return d.failure(k)
}

func (d *disk) delays() (time.Duration, chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.slower, d.stalled
}

func (d *disk) failure(k kind) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failing&k == 0 {
		return nil
	}
	return d.err
}

// fail makes operations of the given kinds fail with err from now on.
func (d *disk) fail(which kind, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failing, d.err = which, err
}

func (d *disk) slow(by time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.slower = by
}

// stall blocks or unblocks writes and syncs.
func (d *disk) stall(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case on && d.stalled == nil:
		d.stalled = make(chan struct{})
	case !on && d.stalled != nil:
		close(d.stalled)
		d.stalled = nil
	}
}
