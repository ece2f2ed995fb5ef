package records

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Config configures a Store.
type Config struct {
	Dir       string        // created if missing; if empty, records are kept in memory only
	Retention time.Duration // how long records are kept
	MaxBytes  int64         // limit for the total file size; the oldest files are removed first
	// nothing is written while the disk has fewer free bytes; 0 disables the check
	MinFreeBytes int64

	// Detail returns the specific reason for a refusal whose Err is set, such as TokenExpired, or ""
	// if there is none. Detail may be nil.
	Detail func(r Refusal) string

	FS  vfs.FS           // default: the local file system
	Now func() time.Time // default: time.Now
	Log *slog.Logger     // default: no logging
}

// Stats holds the counters of a Store. They are safe for concurrent use.
type Stats struct {
	Written atomic.Int64 // entries written; most connections have two
	Dropped atomic.Int64 // entries dropped because of a rate limit or a full or failing disk
}

const (
	writeDelay    = 200 * time.Millisecond // maximum time that entries are buffered
	refusalPeriod = time.Minute            // period during which refusals are combined into one entry

	// Entries beyond maxEntriesPerSecond are dropped. A burst of up to burstSeconds' worth of entries
	// is allowed, because all clients of a node may reconnect at once.
	maxEntriesPerSecond = 5000
	burstSeconds        = 10
)

// Store keeps connection records. The methods that add records never wait for the disk.
type Store struct {
	Stats Stats

	cfg          Config // cfg and the channels are set by Open and never changed
	wake         chan struct{}
	listRequests chan listRequest
	closed       chan struct{} // closed by Close
	closeOnce    sync.Once

	dir directory // owned by the goroutine that calls Run

	mu         sync.Mutex            // guards all below
	pending    []byte                // encoded entries that wait to be written
	count      int64                 // number of pending entries
	tokens     int64                 // token bucket of the rate limit, in thousandths of an entry
	refilledAt int64                 // when the token bucket was last refilled, in Unix milliseconds
	refusals   map[refusalKey]*entry // refusals of the current minute; nil if there are none
}

// listRequest is a reader's request to Run for the list of files.
type listRequest struct {
	damaged *file // a file that the reader has found damaged, or nil
	files   chan<- []file
}

// Open opens the records in cfg.Dir. If that fails, it logs a warning and keeps records in memory
// only. The caller must call Run, which writes the records.
func Open(cfg Config) *Store {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Store{
		cfg:          cfg,
		wake:         make(chan struct{}, 1),
		listRequests: make(chan listRequest),
		closed:       make(chan struct{}),
		tokens:       burstSeconds * maxEntriesPerSecond * 1000,
	}
	s.dir = openDirectory(&s.cfg)
	s.add(&entry{kind: kindNodeStart, lastAlive: s.dir.readAliveTime()})
	return s
}

// Run writes records until ctx ends, then closes the store.
func (s *Store) Run(ctx context.Context) {
	defer s.Close()
	var write, count <-chan time.Time
	s.dir.writeAliveTime()
	alive := time.NewTicker(aliveInterval)
	defer alive.Stop()
	for {
		select {
		case <-ctx.Done():
			s.flushRefusals()
			s.flush()
			return
		case <-s.wake:
			if write == nil {
				write = time.After(writeDelay)
			}
			if count == nil && s.hasRefusals() {
				count = time.After(refusalPeriod)
			}
		case <-alive.C:
			s.dir.writeAliveTime()
		case <-count:
			count = nil
			s.flushRefusals()
		case <-write:
			write = nil
			s.flush()
		case q := <-s.listRequests:
			if q.damaged != nil {
				s.dir.removeDamaged(q.damaged, errDamaged)
			}
			s.flush()
			q.files <- s.dir.list()
		}
	}
}

// Close releases the store's files. Call it only if Run is not used.
func (s *Store) Close() {
	s.closeOnce.Do(func() {
		close(s.closed)
		s.dir.close()
	})
}

// flush writes the pending entries.
func (s *Store) flush() {
	s.mu.Lock()
	entries, count := s.pending, s.count
	s.pending, s.count = nil, 0
	s.mu.Unlock()
	if count == 0 {
		s.dir.prune()
		return
	}
	if s.dir.write(entries) {
		s.Stats.Written.Add(count)
	} else {
		s.Stats.Dropped.Add(count)
	}
}

// add queues e for writing, or drops it if the rate limit is exceeded. It sets e.at if that is
// zero.
func (s *Store) add(e *entry) {
	if e.at == 0 {
		e.at = s.cfg.Now().UnixMilli()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.takeToken(e.at, e.kind == kindRead) {
		s.Stats.Dropped.Add(1)
		return
	}
	s.pending = e.append(s.pending)
	s.count++
	if s.count == 1 {
		s.notify()
	}
}

// notify wakes Run. The caller holds s.mu.
func (s *Store) notify() {
	select {
	case s.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// takeToken reports whether the rate limit allows another entry at the given Unix time in
// milliseconds, and if so counts the entry. Reads of the history leave half of the burst to other
// entries, so that a client that reads all the time cannot keep connections from being recorded.
// The caller holds s.mu.
func (s *Store) takeToken(now int64, isRead bool) bool {
	const full = burstSeconds * maxEntriesPerSecond * 1000
	s.tokens = min(s.tokens+max(now-s.refilledAt, 0)*maxEntriesPerSecond, full)
	s.refilledAt = now
	if s.tokens < 1000 || isRead && s.tokens < full/2 {
		return false
	}
	s.tokens -= 1000
	return true
}
