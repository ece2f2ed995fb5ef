package registry

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"gopush/internal/cluster"
)

// Reporter reports the serving nodes after each change. It never reports the same nodes twice in a
// row.
//
// During a long outage, a registry may have expired all sessions, and the nodes register again
// shortly after it returns. After such an outage, Reporter therefore keeps reporting all previously
// known nodes for GracePeriod. A node that has not registered again by then is
// removed.
//
// A Reporter must be used by a single goroutine. It is ready for use once OnChange and GracePeriod
// are set.
type Reporter struct {
	OnChange    func([]cluster.Node) // receives the nodes, sorted by name, and owns the slice
	GracePeriod time.Duration        // the session timeout

	hasReported bool
	reported    []cluster.Node
	downSince   time.Time // start of the outage; zero while the registry is reachable
	graceEnd    time.Time // no node is removed before this time
}

// MarkDown records that the registry is unreachable at the given time.
func (v *Reporter) MarkDown(now time.Time) {
	if v.downSince.IsZero() {
		v.downSince = now
	}
}

// MarkUp records that the registry is reachable again. An outage of more than a fifth of the session
// timeout (v.GracePeriod) may have ended sessions. Update then keeps reporting all known nodes for
// v.GracePeriod, even if they are missing from the registry.
func (v *Reporter) MarkUp(now time.Time) {
	wasLongOutage := !v.downSince.IsZero() && now.Sub(v.downSince) > v.GracePeriod/5
	if wasLongOutage && v.hasReported {
		v.graceEnd = now.Add(v.GracePeriod)
	}
	v.downSince = time.Time{}
}

// MarkDataLost records that the registry has lost its data or has ended sessions early. However
// short the outage was, Update then keeps reporting all known nodes for v.GracePeriod, so that they
// have time to register again.
func (v *Reporter) MarkDataLost(now time.Time) {
	if v.hasReported {
		v.graceEnd = now.Add(v.GracePeriod)
	}
}

// Update passes the nodes that were read from the registry to v.OnChange, if they have changed. The
// nodes may be in any order but must be distinct. If Update still includes nodes that are missing
// after an outage, it returns the delay after which it must be called again to remove them.
// Otherwise it returns 0.
func (v *Reporter) Update(now time.Time, nodes []cluster.Node) time.Duration {
	var kept []cluster.Node
	if now.Before(v.graceEnd) {
		kept = v.missingFrom(nodes)
	}
	all := append(slices.Clone(nodes), kept...)
	slices.SortFunc(all, func(a, b cluster.Node) int { return strings.Compare(a.Name, b.Name) })

	if !v.hasReported || !reflect.DeepEqual(all, v.reported) {
		v.hasReported, v.reported = true, all
		v.OnChange(slices.Clone(all))
	}

	if len(kept) == 0 {
		return 0
	}
	return v.graceEnd.Sub(now)
}

// missingFrom returns the previously reported nodes that are not among the given ones.
func (v *Reporter) missingFrom(nodes []cluster.Node) (missing []cluster.Node) {
	for _, old := range v.reported {
		if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Name == old.Name }) {
			missing = append(missing, old)
		}
	}
	return missing
}
