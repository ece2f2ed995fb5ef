// Package presence knows who subscribes to a key in a whole cluster, and carries joins and leaves
// between the nodes.
//
// The members of a key exist only in the gateway of the node that has their connections. A query
// asks all nodes, so presence needs no store, and the members of a node disappear with the node.
//
//	node A                                                         node B
//	gateway ─> Announce ─> changeLog <── long poll ── mirror of A ─> gateway ─> listeners
//	gateway <── Members, Stats, and snapshots for the mirror ──────────┘
//
// Each node reads the joins and leaves of every other node, and passes those of keys with local
// listeners to its gateway. For these keys it also keeps a mirror: a copy of the other node's
// members. If that node dies, the mirror says whose leaves to send. If changes were missed, the
// mirror is compared with a new snapshot. The owner of a key plays no part in any of this.
//
// A node reads the changes of all keys so that a new subscription needs no round trip, and still
// misses no join.
package presence

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/peers"
)

// Rooms is the gateway's side of presence. *gateway.Rooms implements it.
type Rooms interface {
	Members(ctx context.Context, key string, which gateway.Tracking) ([]message.Sender, error)
	Changes(ctx context.Context, key string) (changes []gateway.Notice, isComplete bool, err error)
	StopChanges(key string)
	Notify(key string, notices []gateway.Notice)
	Refresh(ctx context.Context) (changed bool)
}

// Occupancy is notified of the subscribers of a key. gateway.Observer documents the methods.
type Occupancy interface {
	Occupied(key string, hasSubscribers bool)
	Subscribed(key string, s gateway.Session)
}

// Config configures a Presence.
type Config struct {
	Namespaces func() *namespace.Table // returns the current namespaces
	// Observe registers an observer at the gateway. New calls it once.
	Observe func(gateway.Observer) Rooms
	Nodes   peers.Nodes
	// Occupancy observes the keys with namespace.Policy.KeyEvents. It may be nil.
	Occupancy Occupancy
	Log       *slog.Logger // nil disables logging
}

// Presence answers queries for the members of keys, and exchanges joins and leaves with the other
// nodes. It is safe for concurrent use.
type Presence struct {
	cfg      Config
	rooms    Rooms
	changes  changeLog
	mirrors  mirrors
	queries  sharedQueries
	listings listings
	stats    counters
}

// New returns a Presence that observes the gateway. Call it before the gateway and the cluster run.
func New(cfg Config) *Presence {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	p := &Presence{cfg: cfg}
	p.changes.restart()
	cfg.Nodes.Handle(topic, p.answer)
	p.rooms = cfg.Observe(observer{p})
	return p
}

// peerCheckInterval is how often Run looks for nodes that have appeared or disappeared.
const peerCheckInterval = 100 * time.Millisecond

// Run reads the joins and leaves of the other nodes until ctx ends.
func (p *Presence) Run(ctx context.Context) {
	if peers.IsSingle(p.cfg.Nodes) {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	following := map[string]context.CancelFunc{}
	for now := range sleep.Ticks(ctx, peerCheckInterval) {
		p.changes.trim(now)
		p.followPeers(ctx, following, &wg)
	}
}

// followPeers starts a goroutine for each new node, and stops those of nodes that are gone. The map
// "following" holds the functions that stop the goroutines, by node name.
func (p *Presence) followPeers(ctx context.Context, following map[string]context.CancelFunc, wg *sync.WaitGroup) {
	wanted := map[string]bool{}
	if p.sendsNotices() {
		for _, node := range p.cfg.Nodes.Others() {
			wanted[node] = true
		}
	}
	for node, stop := range following {
		if !wanted[node] {
			stop()
			delete(following, node)
		}
	}
	for node := range wanted {
		if following[node] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		wg.Go(func() {
			defer close(done)
			p.follow(ctx, node)
		})
		// Stopping waits until the goroutine has sent leave notices for the node's members. If the
		// node returns, their joins then come after these leaves.
		following[node] = func() {
			cancel()
			<-done
		}
	}
}

// sendsNotices reports whether any namespace has joins and leaves.
func (p *Presence) sendsNotices() bool {
	for _, policy := range p.cfg.Namespaces().All() {
		if hasNotices(policy) {
			return true
		}
	}
	return false
}

func hasNotices(policy *namespace.Policy) bool {
	return policy.KeepsPresence && policy.JoinLeave != namespace.JoinLeaveOff
}

// Refresh applies changed namespaces to the existing subscriptions.
func (p *Presence) Refresh(ctx context.Context) {
	if p.rooms.Refresh(ctx) {
		// Members have appeared or disappeared without notices, so the other nodes need snapshots.
		p.changes.restart()
	}
}

// observer implements gateway.Observer.
type observer struct{ *Presence }

func (o observer) Tracking(key string) (t gateway.Tracking) {
	policy := o.cfg.Namespaces().For(key)
	if policy.KeepsPresence {
		t |= gateway.TrackMembers
	}
	if hasNotices(policy) {
		t |= gateway.TrackNotices
	}
	if policy.KeyEvents && o.cfg.Occupancy != nil {
		t |= gateway.TrackOccupancy
	}
	return t
}

func (o observer) Announce(key string, n gateway.Notice) {
	if !peers.IsSingle(o.cfg.Nodes) {
		o.changes.add(encodeChange(key, n))
	}
}

func (o observer) Listening(key string, hasListeners bool) {
	if !peers.IsSingle(o.cfg.Nodes) {
		o.mirrors.setListening(key, hasListeners)
	}
}

func (o observer) Occupied(key string, hasSubscribers bool) {
	o.cfg.Occupancy.Occupied(key, hasSubscribers)
}

func (o observer) Subscribed(key string, s gateway.Session) { o.cfg.Occupancy.Subscribed(key, s) }
