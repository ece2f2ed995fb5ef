// Package signals makes live pages refresh if the node has refused a push to their key. The
// backend has changed its data by then, and does not retry a signal.
//
//	NoteRefused ──> batch of keys ──> all nodes ──> Config.Refresh
//	                                      └─ no answer ──> an item in the store, once that works
//
// A node that finds such an item does not know the keys, so all of its pages refresh.
package signals

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/peers"
	"gopush/internal/store"
)

const (
	// missedSet has an item for each node that has missed a batch. Each write changes its value.
	missedSet  = "signals:missed"
	missedKeep = 10 * time.Minute // By then, a page has refreshed anyway, to renew its token.

	// pause is the time between two batches.
	pause = 500 * time.Millisecond
	// pollInterval is the time between two reads of missedSet, while the node has pages.
	pollInterval = 5 * time.Second
	// maxBatchBytes limits the keys in a batch. Beyond it, the batch stands for all keys.
	maxBatchBytes = 256 << 10
)

// Config holds the parts of the node that a Service needs.
type Config struct {
	Nodes peers.Nodes
	Items store.Items // nil unless other nodes can use the store; its calls need a timeout
	// Refresh makes this node's pages of the keys refresh, or all of its pages if there are no keys.
	Refresh  func(ctx context.Context, keys []string) error
	HasPages func() bool
	Now      func() time.Time
}

// Service reports the pushes that one node has refused. It is safe for concurrent use.
type Service struct {
	cfg      Config
	refresh  peers.Question[[]string, struct{}]
	isFilled chan struct{} // capacity 1

	mu        sync.Mutex
	keys      map[string]struct{} // the next batch
	bytes     int                 // the size of keys
	unreached map[string]struct{} // the nodes whose items are still to be written
}

// New returns a Service. Call it before the cluster runs.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, isFilled: make(chan struct{}, 1), keys: map[string]struct{}{}, unreached: map[string]struct{}{}}
	s.refresh = peers.NewQuestion(cfg.Nodes, "signals.refused", func(ctx context.Context, keys []string) ([]struct{}, error) {
		return nil, cfg.Refresh(ctx, keys)
	})
	return s
}

// NoteRefused reports that a valid push to key has failed. It does not block.
func (s *Service) NoteRefused(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isKnown := s.keys[key]; !isKnown && s.bytes <= maxBatchBytes {
		s.keys[strings.Clone(key)] = struct{}{} // The key may be part of a large request.
		s.bytes += len(key) + len(`"",`)
		sleep.Signal(s.isFilled)
	}
}

// Run sends the batches until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if s.cfg.Items != nil {
		wg.Go(func() { s.followStore(ctx) })
	}

	for ctx.Err() == nil {
		select {
		case <-s.isFilled:
			s.sendBatch(ctx)
			_ = sleep.For(ctx, pause)
		case <-ctx.Done():
		}
	}
}

func (s *Service) sendBatch(ctx context.Context) {
	_, missing, _ := s.refresh.Ask(ctx, "", s.takeBatch()) // The only possible error is the end of ctx.
	s.addUnreached(missing)
}

// takeBatch returns the argument of Config.Refresh. It may be called only after a signal of
// isFilled.
func (s *Service) takeBatch() (keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes <= maxBatchBytes {
		keys = slices.Collect(maps.Keys(s.keys))
	}
	s.keys, s.bytes = map[string]struct{}{}, 0

	// A signal that has arrived meanwhile would cause an empty batch, which stands for all keys.
	select {
	case <-s.isFilled:
	default:
	}
	return keys
}

func (s *Service) addUnreached(nodes []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, node := range nodes {
		s.unreached[node] = struct{}{}
	}
}

// followStore writes the items of other nodes, and reads that of this node, until ctx ends.
func (s *Service) followStore(ctx context.Context) {
	var seen string
	for sleep.For(ctx, pollInterval) == nil {
		s.storeUnreached(ctx)
		if !s.cfg.HasPages() {
			continue
		}

		items, err := s.cfg.Items.GetItems(ctx, missedSet, []string{s.cfg.Nodes.Self()})
		if err == nil && items[0] != nil && string(items[0].Value) != seen {
			seen = string(items[0].Value)
			_ = s.cfg.Refresh(ctx, nil)
		}
	}
}

// storeUnreached writes the items of the unreached nodes. If that fails, the next call tries again.
func (s *Service) storeUnreached(ctx context.Context) {
	s.mu.Lock()
	nodes := slices.Collect(maps.Keys(s.unreached))
	clear(s.unreached)
	s.mu.Unlock()

	var items []store.Item
	for _, node := range nodes {
		items = append(items, store.Item{Set: missedSet, Name: node, Value: []byte(rand.Text()), Expires: s.cfg.Now().Add(missedKeep)})
	}
	if len(items) > 0 && s.cfg.Items.PutItems(store.WithReserve(ctx), items) != nil {
		s.addUnreached(nodes)
	}
}
