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
	backupPage = 256 << 10 // of entries, or one larger entry, are read at a time

	// backupRest is how long a backup rests after each page, in times that it took to read. So it leaves most of a processor, and of the
	// disk, to pushes, and more where they need it: then a page takes longer.
	backupRest = 3
	longRest   = 100 * time.Millisecond // however long a page took
)

// All that is stored has a name between these.
var (
	firstName = []byte{0}
	lastName  = []byte{0xff}
)

// Backup writes all that was stored at one moment to w, for Restore. Others may use the store meanwhile. After an error, what was written is no backup, and the
// last of it says why, if w still took that.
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
		_ = out.blocks.write(blockFailed, []byte(err.Error())) // w may be what failed
	}
	return err
}

// newlyLow returns a function that returns an error if there is too little free space, and was enough when newlyLow was called. Then the backup is probably
// written to the disk of the store, which would refuse messages until that ends.
func (s *Store) newlyLow() func() error {
	wasLow := s.low.Load() != nil
	return func() error {
		s.checkSpace() // a backup may be quicker than a tick
		if low := s.low.Load(); low != nil && !wasLow {
			return fmt.Errorf("the disk of the node became too full for messages, so the backup was given up; write it to another disk: %w", *low)
		}
		return nil
	}
}

// moment is what a store had at one.
type moment struct {
	in   *instance
	head backupHead
	hot  []record // which the snapshot has not, or has as they were
	size uint64   // of all tables, about

	mu       sync.Mutex         // held while snapshot is used
	snapshot *pebbledb.Snapshot // nil: the instance is being closed
	over     chan struct{}      // closed by release
	keeper   sync.WaitGroup
}

// freeze keeps what there is now, until release.
func (s *Store) freeze(ctx context.Context) (*moment, error) {
	if err := s.trouble(); err != nil { // who recovers has the turn for as long as that takes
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
	m.size, _ = in.db.EstimateDiskUsage(firstName, lastName) // for the progress alone
	m.keeper.Go(m.keep)
	if err := m.look(s.cfg.Now()); err != nil {
		m.release()
		return nil, unavailable(err)
	}
	return m, nil
}

// keep has the instance stay open, but not for longer than others want it: it closes the snapshot first.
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

// look finds out what the backup begins with.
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

// read calls do for what the snapshot has from a name on, until it returns false. What do gets is valid until it returns.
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

// copyTo writes all entries, until isLow returns an error.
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
	for i := range m.hot { // after what the snapshot has of the same keys: the last one counts
		out.add(recordKey(m.hot[i].key), m.hot[i].encode(nil))
	}
	if err := out.flush(); err != nil {
		return err
	}
	return out.end()
}

// readPage puts a page of entries into out, and returns where the next one begins, or nil after the last. An iterator keeps files that were merged on
// the disk, so each page has its own.
func (m *moment) readPage(from []byte, out *entryWriter) (next []byte, err error) {
	err = m.read(from, func(name, value []byte) (more bool, err error) {
		if len(out.page) >= backupPage {
			next = append([]byte{}, name...)
			out.blocks.percent = m.percentBefore(next)
			return false, nil
		}
		if name[0] != formatPrefix && name[0] != journalPrefix { // a restored store has its own
			out.add(name, value)
		}
		return true, nil
	})
	return next, err
}

// percentBefore returns how much of the store lies before name, about. m.mu is held.
func (m *moment) percentBefore(name []byte) byte {
	before, err := m.in.db.EstimateDiskUsage(firstName, name)
	if err != nil || m.size == 0 {
		return 0
	}
	return byte(min(100*before/m.size, 99))
}

// rest waits, unless ctx ends.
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
