package cluster

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/message"
)

// lagWindow is how long the largest lag of a node is remembered.
const lagWindow = 10 * time.Second

// lagStats records the delays of relayed messages.
type lagStats struct {
	seconds prometheus.Histogram // nil until Register is called

	mu sync.Mutex
	// by name of the sending node; guarded by mu
	recent map[string]*recentLags
}

// recentLags holds the largest delay of each second that lagWindow touches. The index is the Unix
// time modulo the length.
type recentLags [lagWindow/time.Second + 1]worstLag

type worstLag struct {
	lag  time.Duration
	when time.Time
}

func (w worstLag) isRecent(now time.Time) bool { return now.Sub(w.when) <= lagWindow }

// largest returns the largest delay within lagWindow before now, or 0.
func (r *recentLags) largest(now time.Time) (lag time.Duration) {
	for _, w := range r {
		if w.isRecent(now) {
			lag = max(lag, w.lag)
		}
	}
	return lag
}

// record records the delay of a relayed message. The arguments are the name of the sending node,
// the message ID, and the time of arrival.
func (s *lagStats) record(name string, id int64, now time.Time) {
	lag := max(0, now.Sub(message.IDTime(id)))
	if s.seconds != nil {
		s.seconds.Observe(lag.Seconds())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.recent[name]
	if r == nil {
		r = s.addNodeLocked(name, now)
	}

	w := &r[now.Unix()%int64(len(r))]
	isOfAnotherSecond := w.when.Unix() != now.Unix()
	if isOfAnotherSecond || lag >= w.lag {
		*w = worstLag{lag, now}
	}
}

// addNodeLocked adds an entry for the named node. It first deletes the entries without a recent
// message, because the map would otherwise keep growing as nodes are replaced by nodes with new
// names.
func (s *lagStats) addNodeLocked(name string, now time.Time) *recentLags {
	if s.recent == nil {
		s.recent = map[string]*recentLags{}
	}
	maps.DeleteFunc(s.recent, func(_ string, r *recentLags) bool {
		return !slices.ContainsFunc(r[:], func(w worstLag) bool { return w.isRecent(now) })
	})
	s.recent[name] = new(recentLags)
	return s.recent[name]
}

// Lag returns the largest delay of a message from the named node in the last ten seconds.
func (c *Cluster) Lag(name string) time.Duration {
	s := &c.Stats.lag
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.recent[name]; r != nil {
		return r.largest(c.cfg.Now())
	}
	return 0
}
