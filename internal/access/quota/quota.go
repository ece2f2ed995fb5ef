// Package quota limits what untrusted clients may store, regardless of their protocol. Pushes from
// backends do not pass through it.
//
//	publish ─> messages per second ─> bytes per second ─┬─> reserve for backends ─> share ─> store
//	groups, positions, Web Push, last_seen, events ─────┘                             ↑        │
//	                                                                                  └ ledger ┘
//
// For the rates, all connections of a user count as one client, and so do all anonymous connections
// from one address. Each node of a cluster applies the rates separately. A namespace that has rates
// of its own also counts separately, so that typing events, for example, cannot use up the allowance
// for chat messages.
//
// Everything that a client makes the node store is charged in bytes to its [Owner]. An owner's share
// is half of the space that is still free for clients, in the whole cluster. A feature calls
// [Limiter.Check] before it adds data, and [Limiter.Charge] with the objects that it adds. It need
// not report removals: the ledger is a random sample of the objects, and looks them up in the store.
//
// The reserve is the part of the store that only backends may use. See type space for a picture.
//
// Because a share is only half of the free space, space remains even if the estimate is too low.
// Every node holds the few thousand samples, so a check needs no round trip.
package quota

import (
	"errors"
	"hash/maphash"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/namespace"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// The errors of Admit and Check. All are temporary.
var (
	ErrRate    = errors.New("the client exceeds client_publish_rate")
	ErrBytes   = errors.New("the client exceeds client_publish_bytes")
	ErrReserve = errors.New("the free space of the store is within backend_reserve")
	ErrTotal   = errors.New("clients have stored as much as client_store_bytes allows")
	ErrShare   = errors.New("this user or client has used up its share of the store")
)

// Limits says how much clients may publish. The zero value allows everything.
type Limits struct {
	Rate    int // messages per second for each client; 0 means no limit
	Bytes   int // bytes per second for each client; 0 means no limit
	Reserve int // percentage of the store's capacity that clients must leave free; 0 also disables shares

	Total int64 // bytes that all clients together may have stored; 0 means no limit

	// MaxMessageBytes is added to the burst of Bytes, so that the largest message can pass.
	MaxMessageBytes int

	// IdempotencyWindow is how long the store keeps an idempotency key.
	IdempotencyWindow time.Duration

	// Namespaces overrides Rate and Bytes for the keys of some namespaces. It may be nil.
	Namespaces *namespace.Table
}

// Config holds the dependencies of a Limiter. All fields but IsShared and IndexEntry are required.
type Config struct {
	// Limits returns the limits that are in force. It must not block.
	Limits func() Limits

	// Space returns how many bytes the store can still take, and how many it can hold in all. A
	// capacity of 0 means that there is no known limit. Only Load and Run call it, so it may block.
	Space func() (free, capacity int64)

	// Store keeps the ledger. StoreTimeout limits each round of work on it.
	Store        Store
	StoreTimeout time.Duration
	// IsShared means that the store implements store.Shared.
	IsShared bool
	Nodes    peers.Nodes

	// IndexEntry returns the item that lists key for its user, and reports whether key has one.
	IndexEntry func(key string) (store.Item, bool)

	Log *slog.Logger
}

// Limiter decides which writes of clients are accepted. It is safe for concurrent use.
type Limiter struct {
	cfg     Config
	seed    maphash.Seed
	started time.Time
	ledger  *ledger
	keeper  *keeper      // owned by Load, and then by Run
	others  atomic.Int64 // the number of other nodes at the last measurement
	report  atomic.Pointer[Report]

	accepted prometheus.Counter
	refused  *prometheus.CounterVec
	counters map[error]prometheus.Counter // counters of refused, indexed by Admit's error

	mu        sync.Mutex
	clients   usageTable    // guarded by mu
	space     spaceEstimate // guarded by mu
	refusedAt refusals      // guarded by mu
}

// New returns a limiter. It keeps no reserve until Load or Run is called.
func New(cfg Config) *Limiter {
	l := &Limiter{
		cfg:       cfg,
		seed:      maphash.MakeSeed(),
		started:   time.Now(),
		ledger:    newLedger(),
		refusedAt: refusals{},
	}
	l.report.Store(&Report{})

	// Even a single node shares its store while a second process takes over from it.
	sharesStore := func() bool { return !peers.IsSingle(cfg.Nodes) || len(cfg.Nodes.Others()) > 0 }
	l.keeper = newKeeper(l, sharesStore)

	l.accepted = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "gopush_client_publishes_total",
		Help: "Publish requests from clients that were not refused by a limit on their rate or on their space in the store.",
	})
	l.refused = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "gopush_client_writes_refused_total",
		Help: "Publish requests and other writes from clients that were refused. The limit label has the setting that refused them, or is share if the client had used up its share of the store.",
	}, []string{"limit"})
	l.counters = map[error]prometheus.Counter{
		ErrRate:    l.refused.WithLabelValues("client_publish_rate"),
		ErrBytes:   l.refused.WithLabelValues("client_publish_bytes"),
		ErrReserve: l.refused.WithLabelValues("backend_reserve"),
		ErrTotal:   l.refused.WithLabelValues("client_store_bytes"),
		ErrShare:   l.refused.WithLabelValues("share"),
	}
	return l
}

// Register registers the metrics of l.
func (l *Limiter) Register(reg prometheus.Registerer) {
	reg.MustRegister(l.accepted, l.refused)
	l.registerReport(reg)
}

// Check returns ErrShare, ErrReserve or ErrTotal if the owner may not add data of the given kind
// now, and otherwise nil. It does not block. A nil Limiter allows everything.
//
// It is for all data but published messages, and applies no rate limit. Clients need such data, for
// example positions, to receive messages. So an owner may have a little of each kind even if its
// share is used up, and most kinds may use half of the backends' reserve (Kind.reserve).
func (l *Limiter) Check(owner Owner, kind Kind) error {
	if l == nil {
		return nil
	}
	const addedBytes = 0 // Only what is already stored counts. Charge adds the new data.
	limits := l.cfg.Limits()
	l.mu.Lock()
	err := l.space.current().check(kind.reserve(limits.Reserve), addedBytes)
	if err == nil {
		err = l.checkShareLocked(owner.canonical(), kind, addedBytes, limits)
	}
	l.mu.Unlock()
	if err != nil {
		l.counters[err].Inc()
		l.cfg.Log.Debug("client write refused", "owner", owner, "kind", kind, "err", err)
	}
	return err
}

// Charge records that the objects are about to be stored for the owner, or have just been stored.
// Charging an item, a group, a consumer or a key again changes nothing, on any node. The charge
// ends by itself when the object leaves the store, or if it never arrives there. Charge does not
// block. On a nil Limiter it does nothing.
func (l *Limiter) Charge(owner Owner, objects ...Object) {
	if l == nil {
		return
	}
	for i := range objects {
		added := l.ledger.charge(owner.canonical(), &objects[i])

		// Admit has already subtracted published messages from the free space.
		if added > 0 && objects[i].place.Form != formMessage {
			l.mu.Lock()
			l.space.admitted += added
			l.mu.Unlock()
		}
	}
}

// chargeIndexEntry charges the item that lists key for its user, which outlives the key's data.
func (l *Limiter) chargeIndexEntry(owner Owner, kind Kind, key string) {
	if l == nil || l.cfg.IndexEntry == nil {
		return
	}
	if entry, ok := l.cfg.IndexEntry(key); ok {
		l.Charge(owner, Item(kind, key, &entry))
	}
}
