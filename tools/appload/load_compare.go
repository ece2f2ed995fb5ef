//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// A node saves a receipt within receiptDelay after its pong. A client that has subscribed or was
// pinged gets no ping for as long.
const receiptDelay = 1100 * time.Millisecond

// A comparison lets servers take turns with the same work, so that they share the machine's changes
// of speed.
type comparison struct {
	*rig
	subjects []*subject
	rounds   int
	overhead time.Duration          // the CPU time of the request for metrics that has ended this turn
	resident map[*subject][]float64 // in MB, after each turn
}

// runCompare measures the first node and the peers. Each client subscribes to its own inbox, to a
// shared inbox, and to a shared key without receipts.
func runCompare(r *rig, clients, rounds int) {
	node := r.nodeSubject()
	c := &comparison{rig: r, subjects: []*subject{node}, rounds: max(rounds, 1), resident: map[*subject][]float64{}}
	for _, name := range strings.FieldsFunc(r.peers, func(c rune) bool { return c == ',' }) {
		c.subjects = append(c.subjects, r.startPeer(name))
	}

	news, live := "news:"+r.prefix, "live:"+r.prefix
	for _, s := range c.subjects {
		r.note("%s has %.1f MB resident without clients", s.name, residentMB(s.pid))
		for i := range clients {
			s.subscribers = append(s.subscribers, &subscriber{
				rig: r, subject: s, user: r.user(i), keys: []string{r.inbox(i), news, live},
				positions: map[string]publication{}, arrived: make(chan struct{}, 1), leave: func() {},
			})
		}
		c.reconnect(s, s.subscribers)
	}

	c.takeTurns("broadcast without receipts", clients, func(s *subject) { c.broadcast(s, live) })
	c.takeTurns("broadcast", clients, func(s *subject) {
		c.broadcast(s, news)
		c.awaitReceipts(s, receiptDelay)
	})
	c.takeTurns("private message", clients, func(s *subject) {
		r.each(clients, func(i int) {
			r.check(s.publish(r.inbox(i)))
			s.subscribers[i].awaitMessage()
		})
		c.awaitReceipts(s, receiptDelay)
	})
	some := min(clients, 300)
	c.takeTurns("reconnect", some, func(s *subject) { c.reconnect(s, s.subscribers[:some]) })

	for _, s := range c.subjects {
		r.note("%s has had %s MB resident, and has ended %d subscriptions", s.name, medianAndRange(c.resident[s]), s.resubscribes.Load())
		for _, sub := range s.subscribers {
			sub.leave()
			if len(sub.arrived) > 0 {
				r.fail(fmt.Errorf("%s has sent %s too many messages", s.name, sub.user))
			}
		}
	}
	r.printMemory()

	c.measureReturn("resume after a restart", node, news)
	for _, sub := range node.subscribers {
		clear(sub.positions)
	}
	c.measureReturn("subscribe after a restart", node, news)
}

// measureReturn measures a node that knows none of the stored positions of its clients.
func (c *comparison) measureReturn(name string, node *subject, key string) {
	if !c.rows.MatchString(name) {
		return
	}

	c.restartNode()
	node.pid = c.cluster[0].pid
	all := node.subscribers
	c.measure(name, len(all), func() { c.reconnect(node, all) })
	c.measure("the next broadcast", len(all), func() {
		c.broadcast(node, key)
		c.awaitReceipts(node, receiptDelay)
	})
	c.each(len(all), func(i int) { all[i].leave() })
}

// takeTurns prints the CPU time of one of the n operations that do makes, for each subject.
func (c *comparison) takeTurns(name string, n int, do func(*subject)) {
	if !c.rows.MatchString(name) {
		return
	}
	defer c.startProfile(name)()

	each := func(total time.Duration) float64 { return float64(total.Microseconds()) / float64(n) }
	costs, storeCosts := map[*subject][]float64{}, []float64{}
	order := slices.Clone(c.subjects)
	for range c.rounds {
		for _, s := range order {
			if c.err() != nil {
				return
			}
			before, storeBefore := cpuTime(s.pid), cpuTime(c.store.pid)
			c.overhead = 0
			do(s)
			costs[s] = append(costs[s], each(cpuTime(s.pid)-before-c.overhead))
			if s.isGopush {
				storeCosts = append(storeCosts, each(cpuTime(c.store.pid)-storeBefore))
			}
			c.resident[s] = append(c.resident[s], residentMB(s.pid))
		}
		slices.Reverse(order)
	}

	for _, s := range c.subjects {
		c.note("%-27s %-10s %s µs", name, s.name, medianAndRange(costs[s]))
	}
	if c.store.pid != 0 {
		c.note("%-27s %-10s %s µs", name, c.store.name, medianAndRange(storeCosts))
	}
}

func (c *comparison) reconnect(s *subject, subscribers []*subscriber) {
	c.each(len(subscribers), func(i int) {
		subscribers[i].leave()
		c.check(s.connect(subscribers[i]))
	})
	c.awaitReceipts(s, 2*receiptDelay)
}

func (c *comparison) broadcast(s *subject, key string) {
	c.check(s.publish(key))
	for _, sub := range s.subscribers {
		sub.awaitMessage()
	}
}

// awaitReceipts waits until a node has saved the receipts that are due within the given time, so
// that their costs count. Peers have no receipts.
func (c *comparison) awaitReceipts(s *subject, due time.Duration) {
	if !s.isGopush {
		return
	}
	c.await("the receipts to be saved", func() bool {
		sleep(c.ctx, due)
		before := cpuTime(s.pid)
		metrics := c.getOps("/metrics")
		c.overhead = cpuTime(s.pid) - before
		return strings.Contains(metrics, "\ngopush_receipts_unwritten 0\n")
	})
}

func medianAndRange(values []float64) string {
	if len(values) == 0 {
		return "unknown"
	}
	slices.Sort(values)
	return fmt.Sprintf("%.1f (%.1f to %.1f)", values[len(values)/2], values[0], values[len(values)-1])
}
