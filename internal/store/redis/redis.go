package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/store"
	"gopush/internal/store/announce"
)

const (
	// retention is how long Redis keeps a key's last ID and counters after the last append to the
	// key or the last use of its consumer groups.
	retention         = 30 * 24 * time.Hour
	retentionAfterUse = retention + time.Hour // must match record.lua
	// timeout of a health check, after which Redis counts as unreachable
	probeTimeout  = 2 * time.Second
	probeInterval = 500 * time.Millisecond
)

// Config configures a Store.
type Config struct {
	// Addresses lists a single server, some servers of a Redis Cluster or, with SentinelMaster, the
	// Sentinels.
	Addresses      []string
	SentinelMaster string // name of the master in the Sentinels; empty without Sentinels
	Username       string // empty for Redis's default user
	Password       string // empty to send no password
	TLS            *tls.Config

	SentinelUsername string // empty for the default user of the Sentinels
	SentinelPassword string // default: Password, unless Username is set

	WaitReplicas int    // number of replicas that must have a message before it is acknowledged
	Prefix       string // prefix of all Redis keys, without braces; default: "gopush:"

	// MaxStoredPerKey limits the messages of a key; 0 means no limit. Expired messages are dropped
	// first, then the oldest.
	MaxStoredPerKey int
	// MaxGroupsPerKey limits the groups of a key and the consumers of a group; 0 means no limit.
	MaxGroupsPerKey int

	// IdempotencyWindow is how long idempotency keys are remembered. The default is
	// store.DefaultIdempotencyWindow.
	IdempotencyWindow time.Duration

	Now func() time.Time // default: time.Now
	Log *slog.Logger     // default: no logging
}

// Store implements store.Store and all its optional interfaces.
type Store struct {
	cfg    Config
	client rueidis.Client
	conns  *connTracker
	stop   context.CancelFunc // stops the background goroutines
	mu     sync.Mutex         // prevents startGoroutine from starting a goroutine after Close
	// background goroutines, including calls whose callers have stopped waiting
	running sync.WaitGroup

	maxStored    atomic.Int64
	maxGroups    atomic.Int64
	idemWindow   atomic.Int64 // idempotency window in milliseconds
	history      atomic.Pointer[dataHistory]
	masterStates atomic.Pointer[masterStates]
	// highest message ID that any node may assign, as far as this store knows
	knownLimit atomic.Int64
	identity   atomic.Pointer[string]      // result of Identity; nil if unknown
	healthErr  atomic.Pointer[error]       // error of the last health check, or nil
	outage     atomic.Pointer[outage]      // unreachable part of a Redis Cluster, or nil
	slots      atomic.Pointer[[]slotRange] // slot map of a Redis Cluster
	closed     atomic.Bool
	// Redis is a proxy for several servers: it has refused a call with CROSSSLOT
	isSharded atomic.Bool

	announcer  *announce.Announcer
	waitQueues waitQueues

	// These fields limit how often warnings are logged. They need no lock, because only Open and,
	// after it, the goroutine watchHealth use them.
	evictionWarnings, policyWarnings warningLimiter
}

var errClosed = fmt.Errorf("%w: the store is closed", store.ErrUnavailable)

// Open connects to Redis. If Redis refuses writes at the moment, the store can still be read, and
// CheckWrites returns the reason. The caller may retry Open unless the error is
// store.ErrIncompatible.
func Open(cfg Config) (*Store, error) {
	cfg.Prefix = cmp.Or(cfg.Prefix, "gopush:")
	if strings.ContainsAny(cfg.Prefix, "{}") {
		return nil, incompatibleError{fmt.Errorf("prefix %q: braces would put all keys of a Redis Cluster on one server; leave them out", cfg.Prefix)}
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	conns := &connTracker{}
	client, err := connect(&cfg, conns)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &Store{cfg: cfg, client: client, conns: conns, stop: stop}
	s.announcer = s.newAnnouncer()
	s.maxStored.Store(int64(cfg.MaxStoredPerKey))
	s.maxGroups.Store(int64(cfg.MaxGroupsPerKey))
	s.SetIdempotencyWindow(cmp.Or(cfg.IdempotencyWindow, store.DefaultIdempotencyWindow))
	if err := s.checkServer(ctx); err != nil {
		stop()
		client.Close()
		return nil, err
	}
	s.running.Go(func() { s.watchHealth(ctx) })
	s.running.Go(func() { s.announcer.Run(ctx) })
	return s, nil
}

// Traits implements store.Store.
func (*Store) Traits() store.Traits {
	return store.Traits{Shared: true, Durable: true, Label: "Redis"}
}

// SetMaxStoredPerKey changes Config.MaxStoredPerKey. A key with more than n messages loses the
// excess at its next append.
func (s *Store) SetMaxStoredPerKey(n int) { s.maxStored.Store(int64(n)) }

// SetMaxGroupsPerKey changes Config.MaxGroupsPerKey. Existing groups and consumers stay.
func (s *Store) SetMaxGroupsPerKey(n int) { s.maxGroups.Store(int64(n)) }

// SetIdempotencyWindow changes Config.IdempotencyWindow for later appends.
func (s *Store) SetIdempotencyWindow(d time.Duration) { s.idemWindow.Store(d.Milliseconds()) }

// Close implements store.Store. The data stays in Redis.
func (s *Store) Close() error {
	s.stop()
	s.announcer.Leave()
	s.mu.Lock()
	wasClosed := s.closed.Swap(true)
	s.mu.Unlock()
	if wasClosed {
		return nil
	}
	s.client.Close()
	s.running.Wait()
	return nil
}

// nowMillis returns the current time in Unix milliseconds, as the scripts expect it.
func (s *Store) nowMillis() int64 { return s.cfg.Now().UnixMilli() }
