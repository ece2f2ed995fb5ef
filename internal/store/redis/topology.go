package redis

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/base/pace"
)

const warningInterval = 10 * time.Minute // pause between warnings of one kind

// topology holds what the last health check found out about the masters: their state and, in a
// Redis Cluster, their slots. Only the monitor refreshes it, but any goroutine may read it.
type topology struct {
	pool    *pool
	address string // how log lines name the master if there is no Redis Cluster
	log     *slog.Logger

	masterStates atomic.Pointer[masterStates]
	slots        atomic.Pointer[[]slotRange] // slot map of a Redis Cluster
	outage       atomic.Pointer[outage]      // unreachable part of a Redis Cluster, or nil

	evictionWarnings, policyWarnings pace.Throttle
}

// loadMasters returns the most recent state of the masters.
func (t *topology) loadMasters() masterStates {
	if p := t.masterStates.Load(); p != nil {
		return *p
	}
	return nil
}

// refreshMasters reads INFO from each master and records the result.
func (t *topology) refreshMasters(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if t.pool.isCluster() {
		t.probeCluster(ctx)
		// An error from readMaster is ignored. The callers of refreshMasters call readFormat next,
		// which reports why the server cannot be used.
	} else if state, err := t.pool.readMaster(ctx, t.address, t.pool); err == nil {
		t.setMasters(masterStates{t.address: state})
	}
}

// setMasters records the state of the masters. It logs new evictions, and warns if they cannot be
// detected.
func (t *topology) setMasters(now masterStates) {
	before := t.loadMasters()
	t.masterStates.Store(&now)
	for addr, m := range now {
		previous := before[addr]
		if previous != nil && previous.runID == m.runID && previous.evicted < m.evicted && t.evictionWarnings.Allow(warningInterval) {
			t.log.Error("redis is full and evicts keys: stored messages are lost; clients that resume get a gap notice",
				"address", addr, "evicted_keys", m.evicted, "maxmemory-policy", m.policy)
		}
		if m.policy == "" && m.runID == "" && t.policyWarnings.Allow(warningInterval) {
			t.log.Warn("redis does not say whether it evicts stored messages: allow its user the command INFO", "address", addr)
		}
	}
}

// An outage lists the slots of a Redis Cluster whose masters do not answer. It is immutable.
type outage struct {
	slots   [1 << 14]bool
	servers []string // addresses of the masters that do not answer
}

func (o *outage) Error() string {
	return fmt.Sprintf("servers of the Redis Cluster do not answer: %s", strings.Join(o.servers, ", "))
}

// slotRange is an inclusive range of Redis Cluster slots, with the address of their master.
type slotRange struct {
	first, last  int64
	master       string
	isUnassigned bool // no server has the slots now; the field master is their previous server
}

// findOutage calls probeCluster, and records and returns the outage, if there is one. From then on,
// checkOutage fails for the slots of that outage.
func (t *topology) findOutage(ctx context.Context) error {
	out := t.probeCluster(ctx)
	t.outage.Store(out)
	if out != nil {
		return out
	}
	return nil
}

// probeCluster checks each master of a Redis Cluster, and returns the outage, or nil if all answer.
// A promoted replica is noticed once the other servers report it.
func (t *topology) probeCluster(ctx context.Context) *outage {
	nodes := t.pool.Nodes()
	var mu sync.Mutex
	var probes sync.WaitGroup
	var out *outage
	reachable := masterStates{}
	ranges := t.readSlotRanges(ctx, nodes)
	if before := t.slots.Load(); before != nil {
		ranges = keepUnassigned(ranges, *before)
	}
	t.slots.Store(&ranges)
	for _, r := range ranges {
		node, known := nodes[r.master]
		if !known && !r.isUnassigned && !t.wasProbed(r.master) {
			// The server is new. The client library connects to it when a command is first
			// redirected there.
			continue
		}
		probes.Go(func() {
			var state *masterState
			err := errors.New("the other Redis servers report that it has failed")
			if known && !r.isUnassigned {
				state, err = t.pool.readMaster(ctx, r.master, node)
			}
			mu.Lock()
			defer mu.Unlock()
			if err == nil {
				reachable[r.master] = state
				return
			}
			if out == nil {
				out = &outage{}
			}
			out.add(r)
		})
	}
	probes.Wait()
	t.setMasters(reachable)
	return out
}

// wasProbed reports whether the last health check included the given master, whether that master
// answered or not. The client library's list of servers lacks both new masters and masters that
// other servers report as failed. Only a failed master has been checked before, so the result
// distinguishes the two.
func (t *topology) wasProbed(master string) bool {
	out := t.outage.Load()
	return t.loadMasters()[master] != nil || out != nil && slices.Contains(out.servers, master)
}

// keepUnassigned returns the current slot ranges, plus those previous ranges that are no longer
// assigned to any server. Since Redis 7.2, CLUSTER SLOTS omits the slots of a failed master, so the
// store would otherwise not notice that these slots are unreachable.
func keepUnassigned(now, before []slotRange) []slotRange {
	var covered [1 << 14]bool
	for _, r := range now {
		for slot := max(r.first, 0); slot <= min(r.last, int64(len(covered)-1)); slot++ {
			covered[slot] = true
		}
	}
	for _, r := range before {
		if r.first >= 0 && r.first < int64(len(covered)) && !covered[r.first] {
			r.isUnassigned = true
			now = append(now, r)
		}
	}
	return now
}

func (o *outage) add(r slotRange) {
	for slot := max(r.first, 0); slot <= min(r.last, int64(len(o.slots)-1)); slot++ {
		o.slots[slot] = true
	}
	if !slices.Contains(o.servers, r.master) {
		o.servers = append(o.servers, r.master)
	}
}

// readSlotRanges asks all servers for the slot map, and returns the first answer.
func (t *topology) readSlotRanges(ctx context.Context, nodes map[string]rueidis.Client) []slotRange {
	answers := make(chan []slotRange, len(nodes))
	for _, node := range nodes {
		t.pool.startGoroutine(func() {
			// The timeout is independent of ctx, because this command may open a connection that
			// other calls are waiting for.
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
			defer cancel()
			reply, err := node.Do(ctx, node.B().ClusterSlots().Build()).ToArray()
			if err != nil {
				answers <- nil
				return
			}
			answers <- parseSlots(reply)
		})
	}
	for range nodes {
		select {
		case ranges := <-answers:
			if len(ranges) > 0 {
				return ranges
			}
		case <-ctx.Done():
			return nil
		}
	}
	return nil
}

// parseSlots parses the reply of CLUSTER SLOTS. Each range has its first and last slot, followed by
// its servers with the master first. Malformed ranges are skipped.
func parseSlots(reply []rueidis.RedisMessage) (ranges []slotRange) {
	for i := range reply {
		t := parseTuple(&reply[i], 3, "no range of slots")
		if t.err != nil {
			continue
		}
		master := parseTuple(&t.values[2], 2, "no master")
		r := slotRange{first: t.number(0), last: t.number(1), master: net.JoinHostPort(master.text(0), formatInt(master.number(1)))}
		if t.err == nil && master.err == nil {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// checkOutage returns an error if the given Redis key is on a master of a Redis Cluster that did
// not answer the last health check.
func (t *topology) checkOutage(name string) error {
	if out := t.outage.Load(); out != nil && out.slots[t.pool.slotOf(name)] {
		return out
	}
	return nil
}

// masterOf returns the address of the master that had the slot of the given Redis key at the last
// health check. If the slot has moved since, that master redirects commands to the new one. The
// result is empty if there is no Redis Cluster.
func (t *topology) masterOf(name string) string {
	if !t.pool.isCluster() {
		return ""
	}
	slot := int64(t.pool.slotOf(name))
	for _, r := range *t.slots.Load() {
		if r.first <= slot && slot <= r.last {
			return r.master
		}
	}
	return ""
}
