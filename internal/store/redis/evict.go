package redis

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
)

// A full Redis evicts keys unless its maxmemory-policy is noeviction. An evicted key looks like a
// key that never had messages. So Info.Since of a key without a record is moved past the last
// eviction, and clients that resume from an earlier position get a gap notice.
//
// Twice a second, the store reads INFO of each master. setformat.lua compares the eviction counters
// with those that any node has seen before, and updates that position.
//
// The scripts detect an eviction that no node has noticed yet, because they ask their server when a
// key has no record. See began in lua/record.lua.

const (
	// limitJump is how far other nodes may have raised the ID limit since this store last saw it,
	// including clock differences.
	limitJump   = 3 * time.Second
	evictRemind = 10 * time.Minute // pause between warnings of one kind
)

// masters contains the state of each master that answers, by address. It is immutable.
type masters map[string]*masterState

// texts returns the state of each master in the form that the scripts compare.
func (m masters) texts() []string {
	texts := make([]string, 0, len(m))
	for _, state := range m {
		if state.run != "" {
			texts = append(texts, state.String())
		}
	}
	return texts
}

// compared formats texts for record.masters.
func (m masters) compared(texts ...string) string {
	if !m.any((*masterState).evicts) {
		return ""
	}
	return " " + strings.Join(texts, " ")
}

// any reports whether the predicate is holds for any master.
func (m masters) any(is func(*masterState) bool) bool {
	for _, state := range m {
		if is(state) {
			return true
		}
	}
	return false
}

// evicted returns how many keys the masters have evicted.
func (m masters) evicted() (n int64) {
	for _, state := range m {
		n += state.evicted
	}
	return n
}

// seen returns the most recent state of the masters.
func (s *Store) seen() masters {
	if p := s.known.Load(); p != nil {
		return *p
	}
	return nil
}

// setMasters records the state of the masters, and logs evictions and policies that allow them.
func (s *Store) setMasters(now masters) {
	var before masters
	if p := s.known.Swap(&now); p != nil {
		before = *p
	}
	for addr, m := range now {
		was := before[addr]
		if was != nil && was.run == m.run && was.evicted < m.evicted && s.evictions.due() {
			s.cfg.Log.Error("redis is full and evicts keys: stored messages are lost; clients that resume get a gap notice",
				"address", addr, "evicted_keys", m.evicted, "maxmemory-policy", m.policy)
		}
		if m.policy == "" && s.policies.due() {
			s.cfg.Log.Warn("redis does not say whether it evicts stored messages: allow its user the command INFO", "address", addr)
		}
		if m.endangers() && s.policies.due() {
			s.cfg.Log.Warn("redis may evict stored messages: set its maxmemory-policy to noeviction", "address", addr, "maxmemory-policy", m.policy)
		}
	}
}

// A reminder limits how often a warning is logged. It is not safe for concurrent use.
type reminder struct{ next time.Time }

// due reports whether the warning is to be logged now.
func (r *reminder) due() bool {
	now := time.Now()
	if now.Before(r.next) {
		return false
	}
	r.next = now.Add(evictRemind)
	return true
}

// record describes since when the data in Redis is complete. It is immutable.
type record struct {
	created int64 // when the data in Redis was created, as a message ID
	evicted int64 // upper bound for the message IDs of evicted keys; 0 if there are none
	// masters contains the states of the masters for which evicted is valid, each preceded by a
	// space. It is empty if no master has a policy that evicts keys.
	masters string
}

// since returns Info.Since for a key without a record.
func (r *record) since(now time.Time) int64 {
	return max(r.created, r.evicted, message.MidAt(now.Add(-remember)))
}

// format returns since as a script argument. If masters may evict keys, it appends the data that
// began in lua/record.lua needs to detect an eviction.
func (r *record) format(s *Store, now time.Time) string {
	since := formatMid(r.since(now))
	if r.masters == "" {
		return since
	}
	return since + formatMid(s.unpassed(now)) + r.masters
}

// noteLimit records that some node may assign IDs up to limit.
func (s *Store) noteLimit(limit int64) {
	for before := s.limit.Load(); before < limit && !s.limit.CompareAndSwap(before, limit); before = s.limit.Load() {
	}
}

// unpassed returns an upper bound for the message IDs of all nodes. It may be far ahead of the
// clock, because Redis can also evict the ID limits, and each time the nodes continue above all
// earlier limits.
func (s *Store) unpassed(now time.Time) int64 {
	return max(message.MidAt(now), s.limit.Load()) + int64(limitJump/message.MidTick)
}

// MayEvict reports whether a Redis master deletes messages when it is full.
func (s *Store) MayEvict() bool { return s.seen().any((*masterState).endangers) }

// RegisterMetrics registers the metrics for evictions and foreign nodes.
func (s *Store) RegisterMetrics(reg prometheus.Registerer) {
	reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_redis_evicted_keys",
			Help: "Keys that the Redis masters have evicted since they started. If this number grows, stored messages are being lost.",
		}, func() float64 { return float64(s.seen().evicted()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_redis_may_evict",
			Help: "1 if a Redis master is configured to evict keys when its memory is full, otherwise 0. To prevent evictions, set maxmemory-policy to noeviction.",
		}, func() float64 {
			if s.MayEvict() {
				return 1
			}
			return 0
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_redis_foreign_nodes",
			Help: "Nodes that use the same redis.prefix but are not in this node's cluster. If this is not 0, set the same cluster.registry on all nodes, or give the other nodes a different redis.prefix.",
		}, func() float64 { return float64(s.ForeignNodes()) }))
}
