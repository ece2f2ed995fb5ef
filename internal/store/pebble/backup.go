package pebble

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
)

const (
	backupPageBytes = 256 << 10 // bytes read at a time; a single entry may exceed it

	// backupPauseFactor is the pause after each page of a backup, as a multiple of the time it took
	// to read the page. The pauses leave most of the CPU and the disk to pushes. Under load a page
	// takes longer to read, so the backup pauses longer.
	backupPauseFactor = 3
	maxBackupPause    = 100 * time.Millisecond // upper limit of a pause
)

// The pebble keys of all database entries sort between firstName and lastName.
var (
	firstName = []byte{0}
	lastName  = []byte{0xff}
)

// Backup writes a consistent snapshot of the store to w, in the format that Restore reads. The
// store remains usable meanwhile. After an error, the output is not a valid backup. Its last block
// then contains the error text, if w still accepted it.
//
// A copy of the files would not do: they change all the time, and depend on the version of Pebble.
func (s *Store) Backup(ctx context.Context, w io.Writer) error {
	snap, err := s.takeSnapshot(ctx)
	if err != nil {
		return err
	}
	defer snap.release()
	isLow := s.disk.watchLowSpace()
	out := &entryWriter{blocks: blockWriter{out: w}}
	if _, err := io.WriteString(w, backupMagic); err != nil {
		return err
	}
	err = out.blocks.write(blockBegin, snap.header.encode())
	if err == nil {
		err = explainDamage(snap.copyTo(ctx, out, isLow))
	}
	if err != nil {
		// This error is ignored, because the original failure may have been a write to w.
		_ = out.blocks.write(blockFailed, []byte(err.Error()))
	}
	return err
}

// storeSnapshot is a consistent view of the store, from which a backup is written.
type storeSnapshot struct {
	in     *instance
	header backupHeader
	hot    []record // key records that are missing or outdated in the pebble snapshot
	size   uint64   // estimated size of all tables, in bytes

	mu       sync.Mutex         // held while the field snapshot is used
	snapshot *pebbledb.Snapshot // nil once the snapshot is closed
	released chan struct{}      // closed by storeSnapshot.release
	holder   sync.WaitGroup
}

// takeSnapshot takes a snapshot of the store. The caller must release it.
func (s *Store) takeSnapshot(ctx context.Context) (*storeSnapshot, error) {
	// Fail early, because the commit lock is held during the whole recovery from a failure.
	if err := s.db.failure(); err != nil {
		return nil, unavailable(err)
	}
	select {
	case s.commits.commitLock <- struct{}{}:
	case <-s.commits.closing.Done():
		return nil, unavailable(errClosed)
	case <-ctx.Done():
		return nil, unavailable(ctx.Err())
	}
	in, err := s.db.acquireInstance(ctx)
	if err != nil {
		<-s.commits.commitLock
		return nil, err
	}
	if err := in.backlog.drain(ctx); err != nil {
		in.inUse.RUnlock()
		<-s.commits.commitLock
		return nil, unavailable(err)
	}
	snap := &storeSnapshot{in: in, snapshot: in.db.NewSnapshot(), hot: in.hot.after(""), released: make(chan struct{})}
	snap.header.format = in.format
	<-s.commits.commitLock
	// The size is only used to report progress, so an error is ignored.
	snap.size, _ = in.db.EstimateDiskUsage(firstName, lastName)
	snap.holder.Go(snap.holdInstance)
	if err := snap.readHeader(s.engine.cfg.Now()); err != nil {
		snap.release()
		return nil, unavailable(err)
	}
	return snap, nil
}

// holdInstance keeps the instance open for the snapshot. It closes the snapshot and unlocks the
// instance when snap is released or the instance is about to be closed.
func (snap *storeSnapshot) holdInstance() {
	defer snap.in.inUse.RUnlock()
	select {
	case <-snap.released:
	case <-snap.in.released:
	}
	snap.mu.Lock()
	defer snap.mu.Unlock()
	snap.snapshot.Close()
	snap.snapshot = nil
}

func (snap *storeSnapshot) release() {
	close(snap.released)
	snap.holder.Wait()
}

// readHeader completes snap.header, the header of the backup.
func (snap *storeSnapshot) readHeader(now time.Time) error {
	snap.header.takenAt = message.IDAt(now)
	return snap.read([]byte{limitPrefix}, func(name, value []byte) (more bool, err error) {
		if name[0] != limitPrefix {
			return false, nil
		}
		var limit int64
		_, err = readVarints(value, &limit)
		snap.header.limit = max(snap.header.limit, limit)
		return true, err
	})
}

// read calls the callback for each entry of the snapshot, starting at the given pebble key, until
// the callback returns false. The callback's arguments are valid only during the call.
func (snap *storeSnapshot) read(from []byte, do func(name, value []byte) (more bool, err error)) (err error) {
	snap.mu.Lock()
	defer snap.mu.Unlock()
	if snap.snapshot == nil {
		return errors.New("the store was closed, or opened again after a failure, during the backup: make another one")
	}
	iter, err := snap.snapshot.NewIter(&pebbledb.IterOptions{LowerBound: from})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, iter.Close()) }()
	for ok := iter.First(); ok; ok = iter.Next() {
		value, err := iter.ValueAndErr()
		if err != nil {
			return err
		}
		if more, err := do(iter.Key(), value); err != nil || !more {
			return err
		}
	}
	return iter.Error()
}

// copyTo writes all entries of the snapshot to the given writer. It stops early if the function
// isLow reports low disk space by returning an error.
func (snap *storeSnapshot) copyTo(ctx context.Context, out *entryWriter, isLow func() error) error {
	for next := firstName; next != nil; {
		began := time.Now()
		var err error
		if next, err = snap.readPage(next, out); err != nil {
			return fmt.Errorf("read the store: %w", err)
		}
		pause := min(backupPauseFactor*time.Since(began), maxBackupPause)
		if err := out.flush(); err != nil {
			return err
		}
		if err := errors.Join(sleep.For(ctx, pause), isLow()); err != nil {
			return err
		}
	}
	// The records that were only in memory are written last, so that a restore overwrites their
	// outdated versions.
	for i := range snap.hot {
		out.add(recordKey(snap.hot[i].key), snap.hot[i].encode(nil))
	}
	if err := out.flush(); err != nil {
		return err
	}
	return out.finish()
}

// readPage adds one page of entries to the given writer. It returns the pebble key at which the
// next page starts, or nil after the last page. Each page uses a new iterator, because an open
// iterator prevents the deletion of compacted files.
func (snap *storeSnapshot) readPage(from []byte, out *entryWriter) (next []byte, err error) {
	err = snap.read(from, func(name, value []byte) (more bool, err error) {
		if len(out.page) >= backupPageBytes {
			next = append([]byte{}, name...)
			out.blocks.percent = snap.percentBefore(next)
			return false, nil
		}
		// A restore writes its own format and journal entries.
		if name[0] != formatPrefix && name[0] != journalPrefix {
			out.add(name, value)
		}
		return true, nil
	})
	return next, err
}

// percentBefore estimates the percentage of the store's data that sorts before the given pebble
// key. The caller holds snap.mu.
func (snap *storeSnapshot) percentBefore(name []byte) byte {
	before, err := snap.in.db.EstimateDiskUsage(firstName, name)
	if err != nil || snap.size == 0 {
		return 0
	}
	return byte(min(100*before/snap.size, 99))
}
