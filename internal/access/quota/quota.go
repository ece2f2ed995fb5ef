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

	"gopush/internal/base/fair"
	"gopush/internal/message"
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

// burstDuration is the longest time for which a client can save up unused allowance to spend at
// once.
const burstDuration = 10 * time.Second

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

// Publish is a message that a client wants to publish.
type Publish struct {
	User    string       // empty for an anonymous client
	Address fair.Address // where the connection comes from
	Key     string
	Bytes   int           // size of the payload, the sender and the tags
	Expire  time.Duration // how long the message is stored; 0 means unstored
}

func (p *Publish) owner() Owner { return Owner{User: p.User, Address: p.Address}.canonical() }

func (p *Publish) isStored() bool { return p.Expire > 0 }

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

	mu      sync.Mutex
	clients usageTable    // guarded by mu
	space   spaceEstimate // guarded by mu
	// refusedAt has the times at which owners last got ErrShare. It is guarded by mu.
	refusedAt map[Owner]time.Time
}

// New returns a limiter. It keeps no reserve until Load or Run is called.
func New(cfg Config) *Limiter {
	l := &Limiter{
		cfg:       cfg,
		seed:      maphash.MakeSeed(),
		started:   time.Now(),
		ledger:    newLedger(),
		refusedAt: map[Owner]time.Time{},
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

// Admit charges p to its client and returns nil, or returns one of the errors of this package. A
// refused publish costs the client nothing. Admit does not block and does not ask the store.
func (l *Limiter) Admit(p Publish) error {
	limits := l.cfg.Limits()
	err := l.admit(p, limits)
	if err != nil {
		l.counters[err].Inc()
		l.cfg.Log.Debug("client publish refused", "user", p.User, "peer", p.Address, "key", p.Key, "bytes", p.Bytes, "err", err)
		return err
	}
	l.accepted.Inc()
	l.chargePublish(&p, limits.Namespaces.For(p.Key).WakeAfter)
	return nil
}

// chargePublish charges everything that a message adds to the store.
func (l *Limiter) chargePublish(p *Publish, wakeAfter time.Duration) {
	if !p.isStored() {
		if l.cfg.IsShared {
			l.Charge(p.owner(), claimObject(p.Key))
		}
		return
	}

	owner := p.owner()
	l.Charge(owner, messageObject(p.Key, messageOverhead+p.Bytes, p.Expire), keyRecord(Messages, p.Key), keyStream(p.Key))
	l.chargeIndexEntry(owner, Messages, p.Key)
	if wakeAfter > 0 {
		deadline := Timed(Deadlines, p.Key, len(p.Key), wakeAfter)
		l.Charge(owner, deadline, wakeUpObject(p.Key, wakeAfter))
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

// ChargeAdditions charges an owner for what was added to a stored message after Admit: n more bytes,
// and its idempotency key if it has one.
func (l *Limiter) ChargeAdditions(owner Owner, push *message.Push, n int) {
	if n > 0 {
		l.Charge(owner, messageObject(push.Key, n, push.Expire))
	}
	if len(push.IdemKey) > 0 {
		l.Charge(owner, Timed(Messages, push.Key, len(push.Key), l.cfg.Limits().IdempotencyWindow))
	}
}

// admit checks the rates and then the space for p. If both allow p, it counts p against them.
func (l *Limiter) admit(p Publish, limits Limits) error {
	id := l.clientID(p)
	// A namespace with rates of its own replaces the node's rates, and counts the client under
	// another ID.
	if own := limits.Namespaces.For(p.Key).PublishLimits; own.From.IsSet {
		limits.Rate, limits.Bytes = own.Rate, own.Bytes
		id = maphash.Comparable(l.seed, clientInNamespace{id, own.From.Prefix})
	}
	cost := p.Bytes + len(p.Key) + messageOverhead

	l.mu.Lock()
	defer l.mu.Unlock()
	used := l.clients.get(id).drained(time.Since(l.started), limits)
	usedWithMessage, err := used.add(cost, limits)
	if err == nil {
		err = l.useSpaceLocked(&p, int64(cost), limits)
	}
	if err == nil {
		used = usedWithMessage
	}

	// Store the usage even after a refusal, so that a client that keeps trying is remembered.
	hasRates := limits.Rate > 0 || limits.Bytes > 0
	if hasRates {
		l.clients.put(id, used)
	}
	return err
}

// useSpaceLocked subtracts the message p, which takes n bytes if it is stored, from the free space.
// It fails if the client may not use that space.
func (l *Limiter) useSpaceLocked(p *Publish, n int64, limits Limits) error {
	if !p.isStored() {
		if l.cfg.IsShared { // Such a store still keeps a claim for the key.
			return l.checkShareLocked(p.owner(), Claims, 0, limits)
		}
		return nil
	}

	if err := l.space.check(limits.Reserve, n); err != nil {
		return err
	}
	if err := l.checkShareLocked(p.owner(), Messages, n, limits); err != nil {
		return err
	}
	l.space.admitted += n
	return nil
}

// clientInNamespace identifies the usage of a client in a namespace with limits of its own.
type clientInNamespace struct {
	client uint64
	prefix string
}

// clientID returns the ID under which the usage of p's client is kept. It is a hash, so that long
// user names take no memory. The seed is secret, so a client cannot provoke a collision.
func (l *Limiter) clientID(p Publish) uint64 {
	if p.User != "" {
		return maphash.String(l.seed, p.User)
	}
	// The hash is inverted so that it differs from that of a user name with the same bytes.
	return ^maphash.Comparable(l.seed, p.Address)
}
