package pebble

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/message"
	"gopush/internal/store"
)

const (
	// retention is how long the record of a key is kept after its newest message was stored and
	// after its groups were last used.
	retention    = 30 * 24 * time.Hour
	maxMemTables = 3 // maximum number of memtables being filled or flushed
)

// Config configures a Store. Only Dir is required.
type Config struct {
	Dir string // created if it does not exist
	// MaxStoredPerKey limits the messages of a key. Expired messages are removed first, then the
	// oldest. Zero means no limit.
	MaxStoredPerKey int
	// MaxGroupsPerKey limits the groups per key and the consumers per group; 0 means no limit.
	MaxGroupsPerKey int
	// MinFreeBytes is the free disk space below which new data is refused. Zero disables the check.
	MinFreeBytes int64

	// IdempotencyWindow is how long a repeated push is recognized. The default is
	// store.DefaultIdempotencyWindow.
	IdempotencyWindow time.Duration

	CacheBytes    int64         // size of the block cache; default 16 MiB
	MemTableBytes int           // size of each of up to three memtables; default 8 MiB
	Tick          time.Duration // interval of the sweeper and the free space check; default 1 s

	FS  vfs.FS           // default: the local file system
	Now func() time.Time // default: time.Now
	Log *slog.Logger     // default: no logging

	maxOpenFiles int // default 256
}

func (c *Config) setDefaults() {
	c.CacheBytes = cmp.Or(c.CacheBytes, 16<<20)
	c.MemTableBytes = cmp.Or(c.MemTableBytes, 8<<20)
	c.maxOpenFiles = cmp.Or(c.maxOpenFiles, 256)
	c.Tick = cmp.Or(c.Tick, time.Second)
	c.IdempotencyWindow = cmp.Or(c.IdempotencyWindow, store.DefaultIdempotencyWindow)
	if c.FS == nil {
		c.FS = privateFS{vfs.Default}
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
}

// path returns the path of an entry of c.Dir.
func (c *Config) path(name string) string { return c.FS.PathJoin(c.Dir, name) }

// Store is the embedded store. It implements store.Store, store.Groups, store.Tokens, store.Items,
// store.IDLimits and store.Health.
type Store struct {
	engine
	*messageStore
	*groupStore
	*itemStore
	*tokenStore
	*diskSpace

	stop    context.CancelFunc
	running sync.WaitGroup // the committer, the sweeper and the reclaimer
}

// engine is what each part needs in order to read and write its data.
type engine struct {
	cfg     *Config
	db      *database
	disk    *diskSpace
	commits *committer
}

var errClosed = errors.New("the store is closed")

// Open opens or creates the store in cfg.Dir. It fails if another process has the store open, or if
// another version of gopush wrote it in an unknown format. If files are missing or do not fit
// together, the error matches store.ErrIncompatible and names the command that calls Repair.
func Open(cfg Config) (*Store, error) {
	cfg.setDefaults()
	if err := makeDir(cfg.FS, cfg.Dir); err != nil {
		return nil, fmt.Errorf("make the store's directory: %w; with --data or the setting data, name one that gopush may write to", err)
	}
	if err := checkLinks(cfg.Dir); err != nil {
		return nil, err
	}
	if disk, isDefault := cfg.FS.(privateFS); isDefault {
		if err := disk.restrict(cfg.Dir); err != nil {
			cfg.Log.Warn("other users may be able to read stored messages: let the user that runs gopush own the data folder", "dir", cfg.Dir, "error", err)
		}
	}
	lock, err := pebbledb.LockDirectory(cfg.Dir, cfg.FS)
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w; it must be writable, and no other process may use it: stop that one, or use another directory", cfg.Dir, err)
	}
	if isSwapping(&cfg) || exists(&cfg, buildingDir) {
		cfg.Log.Warn("a repair did not end, so the store keeps its old data", "command", repairCommand(cfg.Dir))
		if err := undoRepair(&cfg); err != nil {
			cfg.Log.Warn("the files of the repair remain", "error", err)
		}
	}
	if err := checkUnfinished(&cfg); err != nil {
		lock.Close()
		return nil, err
	}
	in, err := openInstance(&cfg, lock)
	if err != nil {
		lock.Close()
		return nil, err
	}
	return startStore(&cfg, lock, in), nil
}

// startStore connects the parts of a store, and starts its goroutines.
func startStore(cfg *Config, lock *pebbledb.Lock, in *instance) *Store {
	closing, stop := context.WithCancel(context.Background())
	e := engine{cfg: cfg, db: &database{cfg: cfg, lock: lock}, disk: &diskSpace{cfg: cfg}}
	e.db.current.Store(in)
	e.commits = &committer{
		cfg:        cfg,
		db:         e.db,
		disk:       e.disk,
		closing:    closing,
		ops:        make(chan *op),
		commitLock: make(chan struct{}, 1),
		cache:      map[string]*record{},
	}
	messages := &messageStore{engine: e}
	s := &Store{
		engine: e, messageStore: messages, groupStore: &groupStore{engine: e, messages: messages},
		itemStore: &itemStore{e}, tokenStore: &tokenStore{e}, diskSpace: e.disk, stop: stop,
	}
	s.SetMaxStoredPerKey(cfg.MaxStoredPerKey)
	s.SetMaxGroupsPerKey(cfg.MaxGroupsPerKey)
	s.SetIdempotencyWindow(cfg.IdempotencyWindow)
	e.disk.checkSpace()
	s.running.Go(e.commits.run)
	s.running.Go((&sweeper{engine: e, messages: messages}).run)
	s.running.Go((&reclaimer{e}).run)
	return s
}

// Traits implements store.Store.
func (*Store) Traits() store.Traits {
	return store.Traits{Durable: true, Label: "disk"}
}

// Close rejects new operations, finishes the commit in progress, and waits for the store's
// goroutines to exit.
func (s *Store) Close() error {
	s.stop()
	s.running.Wait()
	return s.db.closeErr
}

// Healthy implements store.Health.
func (s *Store) Healthy() error {
	if err := s.db.failure(); err != nil {
		return err
	}
	if low := s.disk.lowSpaceErr.Load(); low != nil {
		return *low
	}
	return nil
}

// sinceOfUnknownKey returns Info.Since for a key without a record. That is the ID up to which the
// key may have had messages that the store no longer knows about.
func (in *instance) sinceOfUnknownKey(now time.Time) int64 {
	return max(in.created, message.IDAt(now.Add(-retention)))
}

// unavailable wraps err in store.ErrUnavailable, which means that nothing was stored or read.
func unavailable(err error) error {
	return fmt.Errorf("%w: %w", store.ErrUnavailable, explainDamage(err))
}

// makeDir creates dir and its parents, and syncs them so that they survive a power failure.
func makeDir(disk vfs.FS, dir string) error {
	if info, err := disk.Stat(dir); err == nil {
		if !info.IsDir() {
			return fmt.Errorf("%s is not a directory", dir)
		}
		return nil
	}
	parent := disk.PathDir(dir)
	if parent != dir {
		if err := makeDir(disk, parent); err != nil {
			return err
		}
	}
	if err := disk.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return syncDir(disk, parent)
}

// syncDir makes the directory entries of dir durable.
func syncDir(disk vfs.FS, dir string) error {
	d, err := disk.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Created implements store.Dated. A restore counts as a loss of data.
func (s *Store) Created() int64 {
	if in := s.db.current.Load(); in != nil {
		return in.created
	}
	return 0
}
