package simulation_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/peers"
)

var nodeNames = []string{"a", "b", "c"}

// A ring lists the members. The first is the leader, and the rooms belong to the following ones.
type ring struct {
	version int
	names   []string // never modified
}

func (r *ring) owner(key string) string {
	if len(r.names) == 0 {
		return ""
	}
	return r.names[(slices.Index(rooms, key)+1)%len(r.names)]
}

// maxViewDelay is how late a process may learn of a change of the members. Until all have learned
// of it, there may be two leaders, or none.
const maxViewDelay = 2 * time.Second

// setMember removes a node from the ring. If position is not negative, it then inserts the node at
// that position. The last member is never removed.
func (w *world) setMember(name string, position int) {
	w.mu.Lock()
	names := slices.DeleteFunc(slices.Clone(w.ring.names), func(other string) bool { return other == name })
	if position >= 0 || len(names) == 0 {
		names = slices.Insert(names, min(max(position, 0), len(names)), name)
	}
	w.ring = ring{w.ring.version + 1, names}
	for _, p := range w.processes {
		view, r := w.ring, w.newRandom("view", p.name)
		w.running.Go(func() {
			p.travel(upTo(r, pick(r, []time.Duration{maxLatency, maxViewDelay})))
			p.adopt(&view)
		})
	}
	w.mu.Unlock()
	w.logf("the members are %v", names)
}

// adopt makes view the ring that p knows, unless p knows a later one.
func (p *process) adopt(view *ring) {
	isNewer := false
	p.w.locked(func() {
		isNewer = view.version > p.nodes.view.Load().version
		if isNewer {
			p.nodes.view.Store(view)
		}
	})
	if isNewer {
		p.w.logf("%s sees the members %v", p.name, view.names)
		p.hub.UpdateOwnership()
	}
}

// nodes implements peers.Nodes for one process.
type nodes struct {
	p        *process
	view     atomic.Pointer[ring]
	handlers map[string]peers.Handler
}

func (n *nodes) Self() string              { return n.p.name }
func (n *nodes) Members() []string         { return slices.Sorted(slices.Values(n.view.Load().names)) }
func (n *nodes) Leader(name string) string { return n.view.Load().owner(name) }
func (n *nodes) Leads(name string) bool    { return n.Leader(name) == n.p.name }

func (n *nodes) Others() []string {
	return slices.DeleteFunc(n.Members(), func(name string) bool { return name == n.p.name })
}

func (n *nodes) Handle(topic string, h peers.Handler) { n.handlers[topic] = h }

func (n *nodes) Call(ctx context.Context, node, topic, query string) ([]string, error) {
	return call(ctx, n.p, toNode, node+" "+topic, func(fate) (texts []string, err error) {
		other := n.p.w.process(node)
		if other != nil {
			other.travel(0)
		}
		err = other.serve(func(ctx context.Context) error {
			texts, err = other.nodes.handlers[topic](ctx, query)
			return err
		})
		return texts, err
	})
}

func (n *nodes) Ask(ctx context.Context, node, topic, query string, onAnswer func([]string) error) []string {
	if node != "" {
		return n.askEach(ctx, []string{node}, topic, query, onAnswer)
	}
	return n.askEach(ctx, n.Others(), topic, query, onAnswer)
}

func (n *nodes) Apply(ctx context.Context, topic, query string, onAnswer func([]string) error) []string {
	ctx, cancel := context.WithTimeout(ctx, peers.AnswerTimeout)
	defer cancel()
	names := slices.DeleteFunc(slices.Clone(nodeNames), func(name string) bool {
		return name == n.p.name || n.p.w.process(name) == nil && !slices.Contains(n.Members(), name)
	})
	return n.askEach(ctx, names, topic, query, onAnswer)
}

func (n *nodes) askEach(ctx context.Context, names []string, topic, query string, onAnswer func([]string) error) (missing []string) {
	answers, errs := make([][]string, len(names)), make([]error, len(names))
	var wg sync.WaitGroup
	for i, name := range names {
		wg.Go(func() { answers[i], errs[i] = n.Call(ctx, name, topic, query) })
	}
	wg.Wait()
	for i, name := range names {
		if errs[i] != nil || onAnswer(answers[i]) != nil {
			missing = append(missing, name)
		}
	}
	return missing
}
