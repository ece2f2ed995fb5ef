// Package roster combines the rosters of all nodes: the members of a key by user, the number of its
// subscribers, and whether a user is online. Package gateway keeps the rosters, and sends their
// changes to clients.
//
//	node A                                              node B
//	gateway ── Changed ──> follower <── long poll ── source ── SetRemote ──> gateway ──> listeners
//	             (follower.go)                      (source.go)
//
// A node asks the others only for the rosters that its own clients listen to, so all other rosters
// cause no traffic. The answers carry the present state of the changed entries instead of a log. So
// a node that misses changes needs no more than the rosters themselves, and after any failure it
// simply asks for everything again. The entries of a node are removed when the node leaves the
// cluster. Neither the store nor the owner of a key plays a part.
package roster

import (
	"context"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/gateway"
	"gopush/internal/peers"
)

// Table holds the rosters of this node. *gateway.Rosters implements it and documents the methods.
type Table interface {
	SetPeers(gateway.RosterPeers)
	Local(name gateway.RosterName, user string) gateway.RosterEntry
	AllLocal(name gateway.RosterName) []gateway.RosterEntry
	SetRemote(node string, name gateway.RosterName, entries []gateway.RosterEntry, isComplete bool)
	RemoveNode(node string)
}

// Subscribers knows this node's subscribers. *channel.Hub implements it and documents the methods.
type Subscribers interface {
	LocalSubscribers(key string) int
	SubscribedAfter(prefix, after string, limit int) []string
}

// Config configures a Service. All fields are required.
type Config struct {
	Nodes       peers.Nodes
	Table       Table
	Subscribers Subscribers
	Connections func(app string) int // counts this node's connections of a Pusher app
}

// Service exchanges rosters with the other nodes, and answers queries about occupied keys. It is
// safe for concurrent use.
type Service struct {
	cfg       Config
	followers followers
	question  peers.Question[keyQuery, keyAnswer]
	count     peers.Question[string, int]
	wg        sync.WaitGroup // the goroutines of the sources

	mu      sync.Mutex // guards the following fields
	needed  map[gateway.RosterName]struct{}
	sources map[string]*source // by node
	running context.Context    // the context of Run; nil unless Run is in progress
}

// New returns a Service that is connected to cfg.Table. Call it before the gateway and the cluster
// run.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, needed: map[gateway.RosterName]struct{}{}, sources: map[string]*source{}}
	s.followers = followers{table: cfg.Table, byID: map[uint64]*follower{}}
	s.question = peers.NewQuestion(cfg.Nodes, "roster.keys", s.describeLocal)
	s.count = peers.NewQuestion(cfg.Nodes, "roster.connections", func(_ context.Context, app string) ([]int, error) {
		return []int{cfg.Connections(app)}, nil
	})
	cfg.Nodes.Handle(topic, s.followers.answer)
	if !peers.IsSingle(cfg.Nodes) {
		cfg.Table.SetPeers(exchange{s})
	}
	return s
}

// Connections returns the sum of Config.Connections over all nodes that answer.
func (s *Service) Connections(ctx context.Context, app string) (total int, err error) {
	counts, _, err := s.count.Ask(ctx, "", app)
	for _, count := range counts {
		total += count
	}
	return total, err
}

// peerCheckInterval is how often Run looks for nodes that have appeared or disappeared.
const peerCheckInterval = 100 * time.Millisecond

// Run follows the rosters of the other nodes until ctx ends.
func (s *Service) Run(ctx context.Context) {
	if peers.IsSingle(s.cfg.Nodes) {
		return
	}
	s.mu.Lock()
	s.running = ctx
	s.mu.Unlock()
	for now := range sleep.Ticks(ctx, peerCheckInterval) {
		s.followers.expire(now)
		s.updateSources()
	}
	s.mu.Lock()
	s.running = nil
	s.mu.Unlock()
	s.wg.Wait()
}

// updateSources starts to follow the nodes that have appeared, and stops following those that have
// left. It returns the remaining sources.
func (s *Service) updateSources() (active []*source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	others := s.cfg.Nodes.Others()
	for node, src := range s.sources {
		if !slices.Contains(others, node) {
			src.stop()
		}
	}
	for _, node := range others {
		if s.sources[node] == nil && s.running != nil {
			s.startSource(node)
		}
		if src := s.sources[node]; src != nil {
			active = append(active, src)
		}
	}
	return active
}

// startSource follows a node until source.stop is called, and then removes the node's entries. The
// source stays in the map until then, so if the node returns, its new entries are not removed.
func (s *Service) startSource(node string) {
	ctx, stop := context.WithCancel(s.running)
	src := &source{Service: s, node: node, stop: stop, poked: make(chan struct{}, 1)}
	s.sources[node] = src
	s.wg.Go(func() {
		src.run(ctx)
		s.cfg.Table.RemoveNode(node)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.sources, node)
	})
}

// exchange implements gateway.RosterPeers.
type exchange struct{ *Service }

func (e exchange) Changed(name gateway.RosterName, user string) { e.followers.note(name, user) }

func (e exchange) Follow(name gateway.RosterName, isNeeded bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if isNeeded {
		e.needed[name] = struct{}{}
	} else {
		delete(e.needed, name)
	}
	for _, src := range e.sources {
		src.follow(name, isNeeded)
	}
}

func (e exchange) Sync(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, peers.AnswerTimeout)
	defer cancel()
	var rounds []<-chan struct{}
	for _, src := range e.updateSources() {
		rounds = append(rounds, src.requestRound())
	}
	for _, done := range rounds {
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
}
