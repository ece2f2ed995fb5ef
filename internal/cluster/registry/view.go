package registry

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"gopush/internal/cluster"
)

// View reports the serving nodes after each change. It never reports the same nodes twice in a row.
//
// During a long outage, a registry may have expired all sessions, and the nodes register again
// shortly after it returns. After such an outage, View therefore keeps reporting all previously
// known nodes for the duration in the Hold field. A node that has not registered again by then is
// removed.
//
// A View must be used by a single goroutine. It is ready for use once the fields See and Hold are
// set.
type View struct {
	See  func([]cluster.Node) // receives the nodes, sorted by name, and owns the slice
	Hold time.Duration        // the session timeout

	spoken bool
	told   []cluster.Node
	away   time.Time // start of the outage; zero while the registry is reachable
	until  time.Time // no node is removed before this time
}

// Away records that the registry is unreachable at the given time.
func (v *View) Away(now time.Time) {
	if v.away.IsZero() {
		v.away = now
	}
}

// Back records that the registry is reachable again. If the outage was long enough for a session to
// expire, the known nodes are kept for the duration v.Hold.
func (v *View) Back(now time.Time) {
	if !v.away.IsZero() && v.spoken && now.Sub(v.away) > v.Hold/5 {
		v.until = now.Add(v.Hold)
	}
	v.away = time.Time{}
}

// Forgot records that the registry has lost its data or has ended sessions early. The known nodes
// are then kept for the duration v.Hold, however short the outage was.
func (v *View) Forgot(now time.Time) {
	if v.spoken {
		v.until = now.Add(v.Hold)
	}
}

// Show passes the nodes that were read from the registry to v.See, if they have changed. The nodes
// may be in any order but must be distinct. If Show still includes nodes that are missing after an
// outage, it returns the delay after which it must be called again to remove them. Otherwise it
// returns 0.
func (v *View) Show(now time.Time, nodes []cluster.Node) time.Duration {
	nodes = slices.Clone(nodes)
	held := 0
	if now.Before(v.until) {
		nodes, held = v.withHeld(nodes)
	}
	slices.SortFunc(nodes, func(a, b cluster.Node) int { return strings.Compare(a.Name, b.Name) })
	if !v.spoken || !reflect.DeepEqual(nodes, v.told) {
		v.spoken, v.told = true, nodes
		v.See(slices.Clone(nodes))
	}
	if held == 0 {
		return 0
	}
	return v.until.Sub(now)
}

// withHeld appends the previously reported nodes that are missing from the given list. It returns
// the extended list and the number of nodes added.
func (v *View) withHeld(nodes []cluster.Node) (_ []cluster.Node, held int) {
	for _, old := range v.told {
		if !slices.ContainsFunc(nodes, func(n cluster.Node) bool { return n.Name == old.Name }) {
			nodes = append(nodes, old)
			held++
		}
	}
	return nodes, held
}
