package redis

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
)

// A full Redis evicts Redis keys unless its maxmemory-policy is noeviction. A key whose data was
// evicted looks like a key that never had messages. So for a key without a record, the store
// reports an Info.Since above all IDs assigned before the last eviction. Clients that resume from
// an earlier ID then get a gap notice.
//
// Twice a second, the store reads INFO of each master. setformat.lua compares the eviction counters
// with those that any node has seen before, and raises that ID if there were new evictions.
//
// The scripts also detect an eviction that no node has noticed yet, because they read the counter
// of their server when a key has no record. See the function began in lua/record.lua.

const (
	// maxLimitAdvance is how far other nodes may have raised the ID limit since this store last saw
	// it, including clock differences.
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

// joinStates joins the formatted states of the masters into the value of dataHistory.masterStates.
// It returns "" if no master has an eviction policy.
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

// dataHistory records when Redis may last have lost messages, because it was emptied or evicted
// Redis keys. It is immutable.
type dataHistory struct {
	created     int64 // when the data in Redis was created, as a message ID
	evictedUpTo int64 // upper bound for the IDs of evicted messages; 0 if nothing was evicted
	// masterStates contains the formatted states that the masters had when evictedUpTo was
	// determined, each preceded by a space. It is empty if no master has an eviction policy.
	masterStates string
}

// since returns Info.Since for a key without a record. That is the ID up to which the key may have
// had messages that Redis no longer knows about.
func (r *dataHistory) since(now time.Time) int64 {
	return max(r.created, r.evictedUpTo, message.IDAt(now.Add(-retention)))
}

// formatSince returns the result of r.since as a script argument. If masters may evict Redis keys,
// it appends an upper bound for message IDs and the states of the masters. The Lua function "began"
// in lua/record.lua needs both to detect an eviction.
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

// idUpperBound returns an upper bound for the message IDs of all nodes. The bound may be far ahead
// of the clock: Redis can also evict the ID limits, and after each such eviction the nodes continue
// with IDs above all earlier limits.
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
