package redis

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/channel"
)

const (
	remember    = 30 * 24 * time.Hour  // what is known of a key outlives its newest message and the last use of its groups by this
	rememberUse = remember + time.Hour // as record.lua has it
	askTimeout  = 2 * time.Second      // Redis is away when it takes longer to answer
	askEvery    = 500 * time.Millisecond
)

// Config of a Store.
type Config struct {
	Addresses      []string // of a server, of some of a Redis Cluster, or, with SentinelMaster, of Sentinels
	SentinelMaster string   // what Sentinels call the master; "": there are none
	Username       string   // "": Redis's default user
	Password       string   // "": none is sent
	TLS            *tls.Config

	SentinelUsername string // "": the default user of the Sentinels
	SentinelPassword string // "": Password, if there is no Username

	WaitReplicas int    // replicas that must have a message before it is acknowledged
	Prefix       string // what all names in Redis begin with; no braces; "": gopush:

	MaxStoredPerKey  int // messages kept of a key; expired ones go first, then the oldest; 0: no limit
	MaxDevicesPerKey int // groups of a key, and consumers of a group; 0: no limit

	IdempotencyWindow time.Duration // for how long a push that is repeated is known; 0: channel.IdempotencyWindow

	Now func() time.Time // nil: time.Now
	Log *slog.Logger     // nil: nothing is logged
}

// Store implements channel.Store, channel.Groups, channel.Tokens, channel.Epochs and channel.Health.
type Store struct {
	cfg    Config
	client rueidis.Client
	conns  *dialed
	stop   context.CancelFunc // ends what runs in the background
	mu     sync.Mutex         // of starting something and of Close
	ended  sync.WaitGroup     // what runs in the background, calls that are not waited for any more too

	maxStored  atomic.Int64
	maxDevices atomic.Int64
	window     atomic.Int64 // in ms: for how long idempotency keys are known
	record     atomic.Pointer[record]
	known      atomic.Pointer[masters]
	limit      atomic.Int64                // the highest mid limit that is known here
	identity   atomic.Pointer[string]      // nil: not known
	ill        atomic.Pointer[error]       // why Redis takes no stored pushes; nil: it does
	out        atomic.Pointer[outage]      // of a Redis Cluster; nil: none
	slots      atomic.Pointer[[]slotRange] // of a Redis Cluster
	closed     atomic.Bool
	isSharded  atomic.Bool // a call for several keys was refused: see isCrossSlot

	presence presence
	waiting  waitQueues

	evictions, policies reminder // of Open, then of watch
}

var errClosed = fmt.Errorf("%w: the store is closed", channel.ErrUnavailable)

// Open connects to Redis. Where Redis takes no writes now, the store can be read; CheckWrites says why. Unless the error is an ErrIncompatible, the
// caller may try again.
func Open(cfg Config) (*Store, error) {
	cfg.Prefix = cmp.Or(cfg.Prefix, "gopush:")
	if strings.ContainsAny(cfg.Prefix, "{}") {
		return nil, incompatible{fmt.Errorf("prefix %q: braces would put all keys of a Redis Cluster on one server; leave them out", cfg.Prefix)}
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	conns := &dialed{}
	client, err := connect(&cfg, conns)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &Store{cfg: cfg, client: client, conns: conns, stop: stop, presence: presence{id: rand.Text()}}
	s.maxStored.Store(int64(cfg.MaxStoredPerKey))
	s.maxDevices.Store(int64(cfg.MaxDevicesPerKey))
	s.SetIdempotencyWindow(cmp.Or(cfg.IdempotencyWindow, channel.IdempotencyWindow))
	if err := s.check(ctx); err != nil {
		stop()
		client.Close()
		return nil, err
	}
	s.ended.Go(func() { s.watch(ctx) })
	s.ended.Go(func() { s.keepAnnouncing(ctx) })
	return s, nil
}

// SetMaxStoredPerKey changes Config.MaxStoredPerKey. A key that has more than n loses them when it is next appended to.
func (s *Store) SetMaxStoredPerKey(n int) { s.maxStored.Store(int64(n)) }

// SetMaxDevicesPerKey changes Config.MaxDevicesPerKey. What there is beyond n stays.
func (s *Store) SetMaxDevicesPerKey(n int) { s.maxDevices.Store(int64(n)) }

// SetIdempotencyWindow changes Config.IdempotencyWindow for what is stored from now on.
func (s *Store) SetIdempotencyWindow(d time.Duration) { s.window.Store(d.Milliseconds()) }

// Close implements channel.Store. What Redis has stays there.
func (s *Store) Close() error {
	s.stop()
	s.leave()
	s.mu.Lock()
	was := s.closed.Swap(true)
	s.mu.Unlock()
	if was {
		return nil
	}
	s.client.Close()
	s.ended.Wait()
	return nil
}

// nowMS is the time for scripts.
func (s *Store) nowMS() int64 { return s.cfg.Now().UnixMilli() }
