package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// The nodes of a gopush cluster forward pushes to each other. A standalone node (one without
// cluster.registry) does not, so subscribers on other nodes would get its messages late or never.
// To detect a mix of cluster nodes and standalone nodes, each node announces itself in Redis every
// second, and says which of the two kinds it is:
//
//	start ─> Enter: is a node of the other kind serving? ─ no ─> serve, check every second
//	           ^                                       └─ yes ─> wait ─┐
//	           └───────────────────────────────────────────────────────┘
//
// The node that started first keeps serving, whichever node is misconfigured. Two standalone nodes
// both serve and log a warning, because one may be replacing the other. Nodes that run the first
// release of gopush announce nothing. If a node cannot reach Redis for 10 s, its announcement
// expires, and nodes of the other kind may begin to serve. Both kinds then serve and log warnings.

const announceInterval = time.Second

// processKind returns "cluster" if the node p is in a gopush cluster, and otherwise "alone". The
// node writes this word to Redis when it announces itself.
func processKind(p store.Process) string {
	if p.InCluster {
		return "cluster"
	}
	return "alone"
}

// presence holds what this node announces about itself in Redis, and what it has learned there
// about other nodes that use the same prefix.
type presence struct {
	id        string                        // random ID of this process; set by Open
	self      atomic.Pointer[store.Process] // this node; nil before Enter and after Close
	isServing atomic.Bool                   // Enter has allowed this node to serve clients
	// nodes outside this node's cluster that use the same prefix; may be nil
	foreign atomic.Pointer[[]foreignNode]

	// announcing is held while this node writes or removes its announcement in Redis, so that the
	// announcement is not written again after Store.leave has removed it.
	announcing sync.Mutex
}

// foreignNode is a node that uses the same prefix but is not in this node's cluster.
type foreignNode struct {
	store.Process
	isWaiting bool // the node does not serve clients, because Enter has refused it so far
}

// presenceName returns the Redis key in which all nodes announce themselves. It shares a slot with
// the limits for message IDs, which a node also needs at startup. A starting node therefore depends
// on only one server of a Redis Cluster.
func (s *Store) presenceName() string { return s.cfg.Prefix + "nodes{" + s.limitsName() + "}" }

// Enter announces in Redis that the node p uses this store, until Close is called. Cluster nodes
// and standalone nodes must not share a store, so Enter returns store.ErrOccupied if a node of the
// other kind is already serving clients. The caller should then try again later. If Redis replies
// with an error, Enter logs a warning and returns nil.
func (s *Store) Enter(ctx context.Context, p store.Process) error {
	if s.presence.isServing.Load() {
		return nil
	}
	s.presence.self.Store(&p)
	found, err := s.announce(ctx, "asks")
	if _, isReply := rueidis.IsRedisErr(err); isReply {
		s.cfg.Log.Warn("this node cannot find out whether nodes outside its cluster use the same redis.prefix", "err", err)
	} else if err != nil {
		return fmt.Errorf("look for other nodes: %w", err)
	}
	if len(found) > 0 {
		return fmt.Errorf("%w: %w", store.ErrOccupied, describeConflict(p, found))
	}
	s.presence.isServing.Store(true)
	return nil
}

// Conflict returns an error if nodes outside this node's cluster use the same Redis and prefix. The
// error says what to do about it.
func (s *Store) Conflict() error {
	self, others := s.presence.self.Load(), s.foreignNodes()
	if self == nil || len(others) == 0 {
		return nil
	}
	return describeConflict(*self, others)
}

// ForeignNodes returns how many nodes outside this node's cluster use the same Redis and prefix.
func (s *Store) ForeignNodes() int { return len(s.foreignNodes()) }

func (s *Store) foreignNodes() []foreignNode {
	if others := s.presence.foreign.Load(); others != nil {
		return *others
	}
	return nil
}

// keepAnnouncing announces this node in Redis every second while it serves clients, until ctx ends.
// It logs when nodes outside this node's cluster start or stop using the same prefix.
func (s *Store) keepAnnouncing(ctx context.Context) {
	tick := time.NewTicker(announceInterval)
	defer tick.Stop()
	for logged := ""; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !s.presence.isServing.Load() {
			continue
		}
		found, err := s.announce(ctx, "serves")
		if err != nil { // The next tick tries again.
			continue
		}
		s.presence.foreign.Store(&found)
		text := ""
		if err := s.Conflict(); err != nil {
			text = err.Error()
		}
		switch {
		case text == logged:
		case text != "":
			s.cfg.Log.Warn("a node outside the cluster of this one uses the same redis.prefix", "err", text)
		default:
			s.cfg.Log.Info("no node outside the cluster of this one uses its redis.prefix any more")
		}
		logged = text
	}
}

// announce records this node in Redis with the given state: "asks" if it wants to begin serving
// clients, or "serves". It returns the nodes that use the same prefix and conflict with this node,
// sorted by name.
func (s *Store) announce(ctx context.Context, state string) ([]foreignNode, error) {
	s.presence.announcing.Lock()
	defer s.presence.announcing.Unlock()
	self := s.presence.self.Load()
	if self == nil {
		return nil, errClosed
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	args := []string{s.presence.id, processKind(*self), state, self.Address, self.Name, ""}
	if self.Listed != nil {
		args[5] = "static"
	}
	texts, err := s.runPipeline(ctx, []scriptCall{{announceScript, []string{s.presenceName()}, args}})[0].AsStrSlice()
	if err != nil {
		return nil, err
	}
	found := make([]foreignNode, 0, len(texts))
	for _, text := range texts {
		if fields := strings.SplitN(text, " ", 4); len(fields) == 4 {
			found = append(found, foreignNode{store.Process{Name: fields[3], Address: fields[2], InCluster: fields[0] == "cluster"}, fields[1] == "waits"})
		}
	}
	found = slices.DeleteFunc(found, func(f foreignNode) bool { return f.InCluster && slices.Contains(self.Listed, f.Name) })
	slices.SortFunc(found, func(a, b foreignNode) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address))
	})
	return found, nil
}

// leave removes this node's announcement. If Redis does not answer, the announcement expires after
// 10 s.
func (s *Store) leave() {
	s.presence.announcing.Lock()
	defer s.presence.announcing.Unlock()
	self := s.presence.self.Swap(nil)
	if self == nil || s.Healthy() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeInterval)
	defer cancel()
	s.runPipeline(ctx, []scriptCall{{leaveScript, []string{s.presenceName()}, []string{s.presence.id, processKind(*self)}}})
}

// describeConflict says how self and the others differ, and what to do.
func describeConflict(self store.Process, others []foreignNode) error {
	first := others[0]
	text := fmt.Sprintf("node %s at %s", first.Name, first.Address)
	if len(others) > 1 {
		text += fmt.Sprintf(" (and %d more)", len(others)-1)
	}
	switch {
	case self.InCluster && first.InCluster:
		text += " uses the same Redis and redis.prefix, and is not in the list of cluster.registry: set the same list on all nodes, or another redis.prefix"
	case self.InCluster:
		text += " uses the same Redis and redis.prefix without cluster.registry: set cluster.registry there, or another redis.prefix"
	case first.InCluster:
		text += " uses the same Redis and redis.prefix with cluster.registry: set cluster.registry here, too, or another redis.prefix"
	default:
		text += " uses the same Redis and redis.prefix, and neither node has cluster.registry: messages arrive late; set it on both, or another redis.prefix"
	}
	if first.isWaiting {
		text += " (until then, that node does not serve)"
	}
	return errors.New(text)
}
