package pebble

import (
	"context"
	"errors"
	"sync/atomic"

	pebbledb "github.com/cockroachdb/pebble/v2"
)

// database holds the open instance, and lends it to readers. Only the committer replaces it.
type database struct {
	cfg          *Config
	lock         *pebbledb.Lock           // the lock of the directory
	current      atomic.Pointer[instance] // nil while the database is closed
	closedReason atomic.Pointer[error]    // the reason why current is nil
	closeErr     error                    // the result of Store.Close
}

// failure returns an error if the store has failed or is closed.
func (d *database) failure() error {
	in := d.current.Load()
	if in == nil {
		return *d.closedReason.Load()
	}
	return in.failure()
}

// acquireInstance returns the current instance, locked for reading. The caller must call
// in.inUse.RUnlock.
func (d *database) acquireInstance(ctx context.Context) (*instance, error) {
	if err := ctx.Err(); err != nil {
		return nil, unavailable(err)
	}
	in := d.current.Load()
	if in != nil && in.tryAcquire() {
		return in, nil
	}
	if err := d.failure(); err != nil {
		return nil, unavailable(err)
	}
	return nil, unavailable(errors.New("the store is being opened again"))
}

// withInstance calls f with the instance locked for reading. f must not wait for a commit, because
// after a disk failure the committer waits for all readers.
func (d *database) withInstance(ctx context.Context, f func(*instance) error) error {
	in, err := d.acquireInstance(ctx)
	if err != nil {
		return err
	}
	defer in.inUse.RUnlock()
	return f(in)
}

// reopen closes the instance, if there still is one, and opens a new one.
func (d *database) reopen() error {
	if in := d.current.Load(); in != nil {
		d.detachInstance(in.failure())
		if err := in.close(); err != nil {
			d.cfg.Log.Debug("failed store closed", "error", err)
		}
	}
	in, err := openInstance(d.cfg, d.lock)
	if err != nil {
		d.closedReason.Store(&err)
		return err
	}
	d.current.Store(in)
	return nil
}

// detachInstance hides the instance from readers and writers, which get the given error from now
// on.
func (d *database) detachInstance(reason error) {
	d.closedReason.Store(&reason)
	d.current.Store(nil)
}

// close closes the instance and unlocks the directory.
func (d *database) close() {
	in := d.current.Load()
	d.detachInstance(errClosed)
	if in != nil {
		failed := in.failure() != nil
		if err := in.close(); err != nil && !failed {
			d.closeErr = err
		}
	}
	d.closeErr = errors.Join(d.closeErr, d.lock.Close())
}
