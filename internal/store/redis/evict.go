package redis

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
)

// A full Redis evicts Redis keys unless its maxmemory-policy is noeviction. A gopush key whose
// record (the Redis key with its last ID and counters) was evicted looks as if it never had
// messages. So for a key without a record, the store reports an Info.Since above all IDs assigned
// before the last eviction. Clients that resume from an earlier ID then get a gap notice.
//
// Twice a second, the store reads INFO of each master. setformat.lua compares the eviction counters
// with the values that the nodes have saved in Redis. If there were new evictions, it raises the ID
// that is reported as Info.Since.
//
// The scripts also detect an eviction that no node has noticed yet, because they read the eviction
// counter of their server when a key has no record. See the function "began" in lua/record.lua.

const (
	// maxLimitAdvance is a safety margin for idUpperBound. Each node saves in Redis the highest
	// message ID that it may assign. Since this store last read those limits, other nodes may have
	// raised them by this much, including clock differences. (Message IDs are based on time.)
	maxLimitAdvance = 3 * time.Second
	warningInterval = 10 * time.Minute // pause between warnings of one kind
)

// masterStates contains the state of each master that answers, by address. It is immutable.
type masterStates map[string]*masterState

// formatStates returns the state of each master as text (see masterState.String), which the scripts
// compare with earlier states.
func (m masterStates) formatStates() []string {
	texts := make([]string, 0, len(m))
	for _, state := range m {
		if state.runID != "" {
			texts = append(texts, state.String())
		}
	}
	return texts
}

// joinStates joins the results of masterState.String, each preceded by a space, as the scripts
// expect them. It returns "" if no master has an eviction policy.
func (m masterStates) joinStates(texts ...string) string {
	if !m.anyMaster((*masterState).hasEvictionPolicy) {
		return ""
	}
	return " " + strings.Join(texts, " ")
}

// anyMaster reports whether predicate holds for any master.
func (m masterStates) anyMaster(predicate func(*masterState) bool) bool {
	for _, state := range m {
		if predicate(state) {
			return true
		}
	}
	return false
}

// evictedKeys returns how many Redis keys the masters have evicted.
func (m masterStates) evictedKeys() (n int64) {
	for _, state := range m {
		n += state.evicted
	}
	return n
}

// loadMasters returns the most recent state of the masters.
func (s *Store) loadMasters() masterStates {
	if p := s.masterStates.Load(); p != nil {
		return *p
	}
	return nil
}

// setMasters records the state of the masters. It logs new evictions, and warns about a
// maxmemory-policy that allows evictions.
func (s *Store) setMasters(now masterStates) {
	var before masterStates
	if p := s.masterStates.Swap(&now); p != nil {
		before = *p
	}
	for addr, m := range now {
		previous := before[addr]
		if previous != nil && previous.runID == m.runID && previous.evicted < m.evicted && s.evictionWarnings.allow() {
			s.cfg.Log.Error("redis is full and evicts keys: stored messages are lost; clients that resume get a gap notice",
				"address", addr, "evicted_keys", m.evicted, "maxmemory-policy", m.policy)
		}
		if m.policy == "" && s.policyWarnings.allow() {
			s.cfg.Log.Warn("redis does not say whether it evicts stored messages: allow its user the command INFO", "address", addr)
		}
		if m.mayEvict() && s.policyWarnings.allow() {
			s.cfg.Log.Warn("redis may evict stored messages: set its maxmemory-policy to noeviction", "address", addr, "maxmemory-policy", m.policy)
		}
	}
}

// A warningLimiter limits how often a warning is logged. It is not safe for concurrent use.
type warningLimiter struct{ next time.Time }

// allow reports whether the warning is to be logged now.
func (r *warningLimiter) allow() bool {
	now := time.Now()
	if now.Before(r.next) {
		return false
	}
	r.next = now.Add(warningInterval)
	return true
}

// dataHistory records the points up to which Redis may have lost messages, by being emptied or by
// evicting Redis keys. It is immutable.
type dataHistory struct {
	// time at which gopush first wrote to the empty Redis, expressed as a message ID
	created     int64
	evictedUpTo int64 // upper bound for the IDs of evicted messages; 0 if nothing was evicted
	// masterStates contains the formatted states that the masters had when evictedUpTo was
	// determined, each preceded by a space. It is empty if no master has an eviction policy.
	masterStates string
}

// since returns the ID up to which a key may have had messages of which Redis has no trace left.
// The store reports this ID as Info.Since for keys that it does not find in Redis.
func (r *dataHistory) since(now time.Time) int64 {
	return max(r.created, r.evictedUpTo, message.IDAt(now.Add(-retention)))
}

// formatSince returns, as a script argument, the ID up to which Redis may have lost messages. If a
// master has an eviction policy, it appends an upper bound for all message IDs, and the last known
// eviction counters of the masters. With the counters, the function "began" in lua/record.lua
// detects a newer eviction. It then treats all IDs up to the upper bound as possibly lost.
func (r *dataHistory) formatSince(s *Store, now time.Time) string {
	since := formatID(r.since(now))
	if r.masterStates == "" {
		return since
	}
	return since + formatID(s.idUpperBound(now)) + r.masterStates
}

// raiseKnownLimit records that some node may assign message IDs up to the given limit.
func (s *Store) raiseKnownLimit(limit int64) {
	for before := s.knownLimit.Load(); before < limit && !s.knownLimit.CompareAndSwap(before, limit); before = s.knownLimit.Load() {
	}
}

// idUpperBound returns an upper bound for the message IDs that any node has assigned. IDs normally
// follow the clock, but the bound may be far ahead of it. The reason is that Redis can also evict
// the saved limits up to which the nodes may assign IDs. After each such eviction, the nodes skip
// to IDs above all earlier limits.
func (s *Store) idUpperBound(now time.Time) int64 {
	return max(message.IDAt(now), s.knownLimit.Load()) + int64(maxLimitAdvance/message.IDTick)
}

// MayEvict reports whether a Redis master deletes messages when it is full.
func (s *Store) MayEvict() bool { return s.loadMasters().anyMaster((*masterState).mayEvict) }

// RegisterMetrics registers the metrics for evictions, and for nodes outside this node's cluster
// that use the same prefix.
func (s *Store) RegisterMetrics(reg prometheus.Registerer) {
	reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_redis_evicted_keys",
			Help: "Keys that the Redis masters have evicted since they started. If this number grows, stored messages are being lost.",
		}, func() float64 { return float64(s.loadMasters().evictedKeys()) }),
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
