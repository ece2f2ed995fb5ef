package redis

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
)

// A Redis that is full evicts keys, unless its maxmemory-policy is noeviction. What it evicted looks like a key that never had messages. So
// positions from before the last eviction count as older than the record, and clients that resume there get a gap notice:
//
//	INFO of each master, twice a second ──> setformat.lua compares it with what any node saw before ──> since when the record is whole
//
// An eviction that no node has noticed yet is found by the scripts, which ask their server when a key has no record: began in lua/record.lua.

const (
	limitJump   = 3 * time.Second  // how far others may have moved the mid limit since this store was told; clocks that differ are in it
	evictRemind = 10 * time.Minute // between warnings of one kind
)

// masters is the state of each master that answers, by address. It never changes.
type masters map[string]*masterState

// texts returns what scripts compare, of each master.
func (m masters) texts() []string {
	texts := make([]string, 0, len(m))
	for _, state := range m {
		if state.run != "" {
			texts = append(texts, state.String())
		}
	}
	return texts
}

// compared returns texts as record.masters has them.
func (m masters) compared(texts ...string) string {
	if !m.any((*masterState).evicts) {
		return ""
	}
	return " " + strings.Join(texts, " ")
}

// any reports whether is is true of a master.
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

// seen returns what the masters said last.
func (s *Store) seen() masters {
	if p := s.known.Load(); p != nil {
		return *p
	}
	return nil
}

// setMasters takes over what the masters said, and warns of a policy that loses messages.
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

// reminder has a warning be repeated now and then. One goroutine uses it.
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

// record is since when Redis knows all that was stored. It never changes.
type record struct {
	created int64  // mid: what is in Redis began then
	evicted int64  // mid: no key that was evicted had a later message; 0: none was
	masters string // with a space before each, texts of the masters that evicted was compared with; "": none evicts keys when it is full
}

// since returns what Info.Since is for a key without a record.
func (r *record) since(now time.Time) int64 {
	return max(r.created, r.evicted, message.MidAt(now.Add(-remember)))
}

// format writes since, and where masters evict keys what began in lua/record.lua needs besides.
func (r *record) format(s *Store, now time.Time) string {
	since := formatMid(r.since(now))
	if r.masters == "" {
		return since
	}
	return since + formatMid(s.unpassed(now)) + r.masters
}

// noteLimit notes that mids up to limit may be given.
func (s *Store) noteLimit(limit int64) {
	for before := s.limit.Load(); before < limit && !s.limit.CompareAndSwap(before, limit); before = s.limit.Load() {
	}
}

// unpassed returns a mid that no message of any node has passed. It may be far ahead of the clock: Redis may evict the mid limits, too, and each time
// nodes go on above all that there were.
func (s *Store) unpassed(now time.Time) int64 {
	return max(message.MidAt(now), s.limit.Load()) + int64(limitJump/message.MidTick)
}

// MayEvict reports whether a Redis master deletes messages when it is full.
func (s *Store) MayEvict() bool { return s.seen().any((*masterState).endangers) }

// RegisterMetrics makes what is known of evictions metrics.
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
