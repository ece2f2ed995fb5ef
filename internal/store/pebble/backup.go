package pebble

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/message"
)

const (
	backupPage = 256 << 10 // bytes read at a time; a single entry may exceed it

	// backupRest is the pause after each page of a backup, as a multiple of the time it took to
	// read the page. The pauses leave most of the CPU and the disk to pushes. Under load a page
	// takes longer to read, so the backup pauses longer.
	backupRest = 3
	longRest   = 100 * time.Millisecond // upper limit of a pause
)

// The names of all database entries sort between firstName and lastName.
var (
	firstName = []byte{0}
	lastName  = []byte{0xff}
)

// Backup writes a consistent snapshot of the store to w, in the format that Restore reads. The
// store remains usable meanwhile. After an error, the output is not a valid backup. Its last block
// then contains the error text, if w still accepted it.
func (s *Store) Backup(ctx context.Context, w io.Writer) error {
	m, err := s.freeze(ctx)
	if err != nil {
		return err
	}
	defer m.release()
	isLow := s.newlyLow()
	out := &entryWriter{blocks: blockWriter{out: w}}
	if _, err := io.WriteString(w, backupMagic); err != nil {
		return err
	}
	if err = out.blocks.write(blockBegin, m.head.encode()); err == nil {
		err = m.copyTo(ctx, out, isLow)
	}
	if err != nil {
		_ = out.blocks.write(blockFailed, []byte(err.Error())) // w itself may have failed
	}
	return err
}

// newlyLow returns a function that fails if free disk space is low now but was sufficient when
// newlyLow was called. In that case the backup is probably being written to the store's own disk,
// and the store would refuse messages until the backup ends.
func (s *Store) newlyLow() func() error {
	wasLow := s.low.Load() != nil
	return func() error {
		s.checkSpace() // a backup may finish before the next periodic check
		if low := s.low.Load(); low != nil && !wasLow {
			return fmt.Errorf("the disk of the node became too full for messages, so the backup was given up; write it to another disk: %w", *low)
		}
		return nil
	}
}

// moment is a snapshot of the store.
type moment struct {
	in   *instance
	head backupHead
	hot  []record // key records that are missing or outdated in the pebble snapshot
	size uint64   // estimated size of all tables

	mu       sync.Mutex         // held while snapshot is used
	snapshot *pebbledb.Snapshot // nil once the snapshot is closed
	over     chan struct{}      // closed by release
	keeper   sync.WaitGroup
}

// freeze takes a snapshot of the store. The caller must release it.
func (s *Store) freeze(ctx context.Context) (*moment, error) {
	// Fail early, because s.turn is held during the whole recovery from a failure.
	if err := s.trouble(); err != nil {
		return nil, unavailable(err)
	}
	select {
	case s.turn <- struct{}{}:
	case <-s.stop:
		return nil, unavailable(errClosed)
	case <-ctx.Done():
		return nil, unavailable(ctx.Err())
	}
	in, err := s.reader(ctx)
	if err != nil {
		<-s.turn
		return nil, err
	}
	if err := in.backlog.drain(ctx); err != nil {
		in.using.RUnlock()
		<-s.turn
		return nil, unavailable(err)
	}
	m := &moment{in: in, snapshot: in.db.NewSnapshot(), hot: in.hot.after(""), over: make(chan struct{})}
	<-s.turn
	m.size, _ = in.db.EstimateDiskUsage(firstName, lastName) // only used to report progress
	m.keeper.Go(m.keep)
	if err := m.look(s.cfg.Now()); err != nil {
		m.release()
		return nil, unavailable(err)
	}
	return m, nil
}

// keep holds the instance open for the snapshot. It closes the snapshot and unlocks the instance
// when m is released or the instance is about to be closed.
func (m *moment) keep() {
	defer m.in.using.RUnlock()
	select {
	case <-m.over:
	case <-m.in.released:
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.snapshot.Close()
	m.snapshot = nil
}

func (m *moment) release() {
	close(m.over)
	m.keeper.Wait()
}

// look fills in m.head, the header of the backup.
func (m *moment) look(now time.Time) error {
	m.head = backupHead{format: formatVersion, taken: message.MidAt(now)}
	return m.read([]byte{limitPrefix}, func(name, value []byte) (more bool, err error) {
		if name[0] != limitPrefix {
			return false, nil
		}
		var limit int64
		_, err = readVarints(value, &limit)
		m.head.limit = max(m.head.limit, limit)
		return true, err
	})
}

// read calls the callback for each entry of the snapshot, starting at the given name, until the
// callback returns false. The callback's arguments are valid only during the call.
func (m *moment) read(from []byte, do func(name, value []byte) (more bool, err error)) (err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.snapshot == nil {
		return errors.New("the store was closed, or opened again after a failure, during the backup: make another one")
	}
	iter, err := m.snapshot.NewIter(&pebbledb.IterOptions{LowerBound: from})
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

// copyTo writes all entries to out. It stops early if isLow returns an error.
func (m *moment) copyTo(ctx context.Context, out *entryWriter, isLow func() error) error {
	for next := firstName; next != nil; {
		began := time.Now()
		var err error
		if next, err = m.readPage(next, out); err != nil {
			return fmt.Errorf("read the store: %w", err)
		}
		pause := min(backupRest*time.Since(began), longRest)
		if err := out.flush(); err != nil {
			return err
		}
		if err := errors.Join(rest(ctx, pause), isLow()); err != nil {
			return err
		}
	}
	// The records that were only in memory are written last, so that a restore overwrites their
	// outdated versions.
	for i := range m.hot {
		out.add(recordKey(m.hot[i].key), m.hot[i].encode(nil))
	}
	if err := out.flush(); err != nil {
		return err
	}
	return out.end()
}

// readPage adds one page of entries to out. It returns the name at which the next page starts, or
// nil after the last page. Each page uses a new iterator, because an open iterator prevents the
// deletion of compacted files.
func (m *moment) readPage(from []byte, out *entryWriter) (next []byte, err error) {
	err = m.read(from, func(name, value []byte) (more bool, err error) {
		if len(out.page) >= backupPage {
			next = append([]byte{}, name...)
			out.blocks.percent = m.percentBefore(next)
			return false, nil
		}
		if name[0] != formatPrefix && name[0] != journalPrefix { // a restore creates these anew
			out.add(name, value)
		}
		return true, nil
	})
	return next, err
}

// percentBefore estimates the percentage of the store's data that sorts before name. The caller
// holds m.mu.
func (m *moment) percentBefore(name []byte) byte {
	before, err := m.in.db.EstimateDiskUsage(firstName, name)
	if err != nil || m.size == 0 {
		return 0
	}
	return byte(min(100*before/m.size, 99))
}

// rest sleeps for the given time, or until ctx ends.
func rest(ctx context.Context, pause time.Duration) error {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-timer.C:
		return nil
	}
}
