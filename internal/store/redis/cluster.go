package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/redis/rueidis"
)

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

// probeCluster checks each master of a Redis Cluster, and returns the outage, or nil if all answer.
// A promoted replica is noticed once the other servers report it.
func (s *Store) probeCluster(ctx context.Context) *outage {
	nodes := s.client.Nodes()
	var mu sync.Mutex
	var probes sync.WaitGroup
	var out *outage
	reachable := masterStates{}
	ranges := s.readSlotRanges(ctx, nodes)
	if before := s.slots.Load(); before != nil {
		ranges = keepUnassigned(ranges, *before)
	}
	s.slots.Store(&ranges)
	for _, r := range ranges {
		node, known := nodes[r.master]
		if !known && !r.isUnassigned && !s.wasProbed(r.master) {
			// The server is new. The client library connects to it when a command is first
			// redirected there.
			continue
		}
		probes.Go(func() {
			var state *masterState
			err := errors.New("the other Redis servers report that it has failed")
			if known && !r.isUnassigned {
				state, err = readMaster(ctx, node)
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
	s.setMasters(reachable)
	return out
}

// wasProbed reports whether the last health check included the given master, whether that master
// answered or not. The client library's list of servers lacks both new masters and masters that
// other servers report as failed. Only a failed master has been checked before, so the result
// distinguishes the two.
func (s *Store) wasProbed(master string) bool {
	out := s.outage.Load()
	return s.loadMasters()[master] != nil || out != nil && slices.Contains(out.servers, master)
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
func (s *Store) readSlotRanges(ctx context.Context, nodes map[string]rueidis.Client) []slotRange {
	answers := make(chan []slotRange, len(nodes))
	for _, node := range nodes {
		s.startGoroutine(func() {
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
		parts, err := reply[i].ToArray()
		if err != nil || len(parts) < 3 {
			continue
		}
		master, err := parts[2].ToArray()
		if err != nil || len(master) < 2 {
			continue
		}
		first, errFirst := parts[0].AsInt64()
		last, errLast := parts[1].AsInt64()
		host, errHost := master[0].ToString()
		port, errPort := master[1].AsInt64()
		if errFirst == nil && errLast == nil && errHost == nil && errPort == nil {
			ranges = append(ranges, slotRange{first: first, last: last, master: net.JoinHostPort(host, fmt.Sprint(port))})
		}
	}
	return ranges
}

// slotOf returns the Redis Cluster slot of a Redis key.
func (s *Store) slotOf(name string) uint16 {
	command := s.client.B().Exists().Key(name).Build()
	return command.Slot()
}

// checkOutage returns an error if the given Redis key is on a master of a Redis Cluster that did
// not answer the last health check.
func (s *Store) checkOutage(name string) error {
	if out := s.outage.Load(); out != nil && out.slots[s.slotOf(name)] {
		return out
	}
	return nil
}
