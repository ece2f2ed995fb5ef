// Package quota limits what untrusted clients may publish, regardless of their protocol. Pushes
// from backends do not pass through it.
//
//	publish ─> messages per second ─> bytes per second ─> reserve for backends ─> store
//	           └───────── of one client ─────────┘        └── of all clients ──┘
//
// All connections of a user count as one client, and so do all anonymous connections from one
// address. Each node of a cluster applies the limits separately. A namespace that has limits of its
// own also counts separately, so that typing events, for example, cannot use up the allowance for
// chat messages.
package quota

import (
	"errors"
	"hash/maphash"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/fair"
	"gopush/internal/namespace"
)

// The errors of Admit. All are temporary. Each names the setting that caused it.
var (
	ErrRate    = errors.New("the client exceeds client_publish_rate")
	ErrBytes   = errors.New("the client exceeds client_publish_bytes")
	ErrReserve = errors.New("the free space of the store is within backend_reserve")
)

const (
	// burstDuration is the longest time for which a client can save up unused allowance to spend at
	// once.
	burstDuration = 10 * time.Second

	// messageOverhead is how many bytes a message costs besides its key and payload. Without it, tiny
	// messages to ever new keys would be almost free, although the store keeps a record for each.
	messageOverhead = 256
)

// Limits says how much clients may publish. The zero value allows everything.
type Limits struct {
	Rate    int // messages per second for each client; 0 means no limit
	Bytes   int // bytes per second for each client; 0 means no limit
	Reserve int // percentage of the store's capacity that clients must leave free

	// MaxMessageBytes is added to the burst of Bytes, so that the largest message can pass.
	MaxMessageBytes int

	// Namespaces overrides Rate and Bytes for the keys of some namespaces. It may be nil.
	Namespaces *namespace.Table
}

// Config holds the dependencies of a Limiter. All fields are required.
type Config struct {
	// Limits returns the limits that are in force. It must not block.
	Limits func() Limits

	// Space returns how many bytes the store can still take, and how many it can hold in all. A
	// capacity of 0 means that there is no known limit. Only Run calls it, so it may block.
	Space func() (free, capacity int64)

	Log *slog.Logger
}

// Publish is a message that a client wants to publish.
type Publish struct {
	User    string       // empty for an anonymous client
	Address fair.Address // where the connection comes from
	Key     string
	Bytes   int  // size of the payload, the sender and the tags
	Stored  bool // whether the message takes space in the store
}

// Limiter decides which publishes of clients are accepted. It is safe for concurrent use.
type Limiter struct {
	cfg     Config
	seed    maphash.Seed
	started time.Time

	accepted prometheus.Counter
	refused  *prometheus.CounterVec
	counters map[error]prometheus.Counter // counters of refused, indexed by Admit's error

	mu      sync.Mutex
	clients usageTable    // guarded by mu
	space   spaceEstimate // guarded by mu
}

// New returns a limiter. It keeps no reserve until Run is called.
func New(cfg Config) *Limiter {
	l := &Limiter{cfg: cfg, seed: maphash.MakeSeed(), started: time.Now()}
	l.accepted = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "gopush_client_publishes_total",
		Help: "Publish requests from clients that were not refused by client_publish_rate, client_publish_bytes or backend_reserve.",
	})
	l.refused = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "gopush_client_writes_refused_total",
		Help: "Publish requests and consumer group commands from clients that were refused. The limit label names the setting that refused them.",
	}, []string{"limit"})
	l.counters = map[error]prometheus.Counter{
		ErrRate:    l.refused.WithLabelValues("client_publish_rate"),
		ErrBytes:   l.refused.WithLabelValues("client_publish_bytes"),
		ErrReserve: l.refused.WithLabelValues("backend_reserve"),
	}
	return l
}

// Register registers the metrics of l.
func (l *Limiter) Register(reg prometheus.Registerer) { reg.MustRegister(l.accepted, l.refused) }

// Admit charges p to its client and returns nil, or returns ErrRate, ErrBytes or ErrReserve. A
// refused publish costs the client nothing. Admit does not block and does not ask the store.
func (l *Limiter) Admit(p Publish) error {
	err := l.charge(p, l.cfg.Limits())
	if err != nil {
		l.counters[err].Inc()
		l.cfg.Log.Debug("client publish refused", "user", p.User, "peer", p.Address, "key", p.Key, "bytes", p.Bytes, "err", err)
		return err
	}
	l.accepted.Inc()
	return nil
}

// AdmitGroupWrite returns ErrReserve if a client may not create a consumer group, a consumer or
// pending entries now. These take little space, and clients need them to receive messages. So they
// have no rate limit, and may use the first half of the reserve.
func (l *Limiter) AdmitGroupWrite() error {
	half := (l.cfg.Limits().Reserve + 1) / 2
	l.mu.Lock()
	refused := l.space.isBelowReserve(half, 0)
	l.mu.Unlock()
	if !refused {
		return nil
	}
	l.counters[ErrReserve].Inc()
	l.cfg.Log.Debug("consumer group command of a client refused", "err", ErrReserve)
	return ErrReserve
}

func (l *Limiter) charge(p Publish, limits Limits) error {
	id, cost := l.clientID(p), p.Bytes+len(p.Key)+messageOverhead
	if own := limits.Namespaces.For(p.Key).PublishLimits; own.From.IsSet {
		limits.Rate, limits.Bytes = own.Rate, own.Bytes
		id = maphash.Comparable(l.seed, clientInNamespace{id, own.From.Prefix})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.clients.get(id).drained(time.Since(l.started), limits)
	charged, err := u.add(cost, limits)
	if err == nil && p.Stored && !l.space.tryUse(int64(cost), limits.Reserve) {
		err = ErrReserve
	}
	if err == nil {
		u = charged
	}
	if limits.Rate > 0 || limits.Bytes > 0 {
		// Store the usage even after a refusal, so that a client that keeps trying is remembered.
		l.clients.put(id, u)
	}
	return err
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
