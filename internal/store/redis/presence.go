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
)

// Nodes of a cluster forward pushes to each other. A node without cluster.registry does not, so subscribers of the others would get its messages late, or
// never. So each node writes into Redis, every second, that it is there and whether it is in a cluster:
//
//	a node starts ──> Enter: does a node of the other kind serve? ── no ──> it serves, and looks for others every second
//	                    ^                                     └ yes ──> it waits ──┐
//	                    └──────────────────────────────────────────────────────────┘
//
// The first node stays, whichever is wrong. Two nodes without a registry both serve and warn, since one may be replacing the other. Nodes of the first release
// write nothing. If a node cannot reach Redis for 10 s, others may begin to serve meanwhile. Then all of them serve and warn.

const announceEvery = time.Second

// ErrOccupied is why Enter fails while the prefix is used by nodes that do not belong with this one.
var ErrOccupied = errors.New("this node does not serve")

// Process is a node that uses the store.
type Process struct {
	Name      string
	Address   string // where operators find it; no spaces
	InCluster bool   // cluster.registry is set

	// Listed holds the names in the node's static list, if the node has such a list. Nodes that do
	// not list each other never dial each other, so only Redis shows that they serve side by side.
	Listed []string
}

func (p Process) kind() string {
	if p.InCluster {
		return "cluster"
	}
	return "alone"
}

// presence is what this node tells others about itself, and what it knows of them.
type presence struct {
	id      string                    // random; set by Open
	self    atomic.Pointer[Process]   // nil: Enter was not called, or the store is closed
	serves  atomic.Bool               // Enter has returned nil
	foreign atomic.Pointer[[]foreign] // nil: none is known

	announcing sync.Mutex // held while Redis is asked, so that nothing is announced after leave
}

// foreign is another node that uses the prefix, and does not belong with this one.
type foreign struct {
	Process
	waits bool // it does not serve
}

// presenceName is in the slot of the mid limits: a node that can read those can start.
func (s *Store) presenceName() string { return s.cfg.Prefix + "nodes{" + s.limitsName() + "}" }

// Enter announces that p uses this store, until Close. While a node serves that is in a cluster, and p is not, or the reverse, it returns an ErrOccupied: call
// it again later. If Redis refuses the question, the log has a warning, and p may serve.
func (s *Store) Enter(ctx context.Context, p Process) error {
	if s.presence.serves.Load() {
		return nil
	}
	s.presence.self.Store(&p)
	found, err := s.announce(ctx, "asks")
	if _, answered := rueidis.IsRedisErr(err); answered {
		s.cfg.Log.Warn("this node cannot find out whether nodes outside its cluster use the same redis.prefix", "err", err)
	} else if err != nil {
		return fmt.Errorf("look for other nodes: %w", err)
	}
	if len(found) > 0 {
		return fmt.Errorf("%w: %w", ErrOccupied, describeConflict(p, found))
	}
	s.presence.serves.Store(true)
	return nil
}

// Conflict returns nil, or which nodes use the same Redis and prefix and do not belong with this one, and what to do.
func (s *Store) Conflict() error {
	self, others := s.presence.self.Load(), s.foreignNodes()
	if self == nil || len(others) == 0 {
		return nil
	}
	return describeConflict(*self, others)
}

// ForeignNodes returns how many nodes use the same Redis and prefix and do not belong with this one.
func (s *Store) ForeignNodes() int { return len(s.foreignNodes()) }

func (s *Store) foreignNodes() []foreign {
	if others := s.presence.foreign.Load(); others != nil {
		return *others
	}
	return nil
}

// keepAnnouncing announces this node while it serves, until ctx ends, and logs which other nodes do not belong with it.
func (s *Store) keepAnnouncing(ctx context.Context) {
	tick := time.NewTicker(announceEvery)
	defer tick.Stop()
	for logged := ""; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !s.presence.serves.Load() {
			continue
		}
		found, err := s.announce(ctx, "serves")
		if err != nil { // others find this node again when Redis answers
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

// announce writes the state of this node, and returns the nodes that announce.lua replies, by name.
func (s *Store) announce(ctx context.Context, state string) ([]foreign, error) {
	s.presence.announcing.Lock()
	defer s.presence.announcing.Unlock()
	self := s.presence.self.Load()
	if self == nil {
		return nil, errClosed
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	args := []string{s.presence.id, self.kind(), state, self.Address, self.Name, ""}
	if self.Listed != nil {
		args[5] = "static"
	}
	texts, err := s.runAll(ctx, []scriptCall{{announceScript, []string{s.presenceName()}, args}})[0].AsStrSlice()
	if err != nil {
		return nil, err
	}
	found := make([]foreign, 0, len(texts))
	for _, text := range texts {
		if fields := strings.SplitN(text, " ", 4); len(fields) == 4 {
			found = append(found, foreign{Process{Name: fields[3], Address: fields[2], InCluster: fields[0] == "cluster"}, fields[1] == "waits"})
		}
	}
	found = slices.DeleteFunc(found, func(f foreign) bool { return f.InCluster && slices.Contains(self.Listed, f.Name) })
	slices.SortFunc(found, func(a, b foreign) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address)) })
	return found, nil
}

// leave tells others that this node has ended. If Redis does not answer, they notice 10 s later.
func (s *Store) leave() {
	s.presence.announcing.Lock()
	defer s.presence.announcing.Unlock()
	self := s.presence.self.Swap(nil)
	if self == nil || s.Healthy() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), askEvery)
	defer cancel()
	s.runAll(ctx, []scriptCall{{leaveScript, []string{s.presenceName()}, []string{s.presence.id, self.kind()}}})
}

// describeConflict says how self and the others differ, and what to do.
func describeConflict(self Process, others []foreign) error {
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
	if first.waits {
		text += " (until then, that node does not serve)"
	}
	return errors.New(text)
}
