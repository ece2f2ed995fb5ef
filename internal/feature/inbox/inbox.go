// Package inbox shows the messages of a key as one user sees them. It combines the messages with
// the user's read marker and marks, which package positions keeps. It lists pages, counts unread
// messages, changes marks, and notifies the user's connections of the changes.
//
// Unread messages are counted by reading them, because counters would slow down every push and
// would be wrong after messages expire.
package inbox

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// Store is the part of store.Backend that the package uses.
type Store interface {
	Info(ctx context.Context, key string) (store.Info, error)
}

// Messages reads messages as store.Store does.
type Messages interface {
	Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error)
}

// Config holds the parts of the node that a Service needs.
type Config struct {
	Nodes       peers.Nodes
	Positions   *positions.Service
	Store       Store
	Messages    Messages
	Removals    *grant.Removals  // may be nil
	MaxKeyBytes func() int       // the maximum length of a key in the body of a request
	Now         func() time.Time // nil means time.Now
}

// Service serves the inboxes on one node. It is safe for concurrent use.
type Service struct {
	cfg     Config
	markers *markers
	counter *counter
}

// New returns a Service. Call it before the cluster runs.
func New(cfg Config) *Service {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Service{cfg: cfg, markers: newMarkers(cfg.Nodes), counter: newCounter(cfg.Messages)}
}

// Run sends notices to the other nodes until ctx ends.
func (s *Service) Run(ctx context.Context) { s.markers.run(ctx) }

// RegisterMetrics registers the metrics of s with reg.
func (s *Service) RegisterMetrics(reg prometheus.Registerer) {
	metric.Counter(reg, "gopush_receipts_notices_dropped_total", "Moved read markers that were not reported to the other nodes, because too many were waiting.", &s.markers.dropped)
}
