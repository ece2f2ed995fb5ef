package cluster

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"gopush/internal/cluster/link"
)

// differsBeats is the number of consecutive heartbeat intervals for which the common settings of
// two nodes must differ before their link is closed. The delay is needed because two nodes never
// learn of a changed setting or store at exactly the same time.
const differsBeats = 3

// common checks the settings that must be equal on all nodes. It is used by a single goroutine.
type common struct {
	*Cluster
	said   link.Hello        // the last Hello that this node announced
	differ map[string]int    // consecutive beats with different settings, by node name
	limits map[string]string // the last logged difference in limits, by node name
}

// watchCommon compares this node's settings with those of the linked nodes until ctx ends. It also
// announces changes of this node's Hello.
func (c *Cluster) watchCommon(ctx context.Context) {
	w := common{Cluster: c, said: c.hello(), differ: map[string]int{}, limits: map[string]string{}}
	tick := time.NewTicker(c.beat())
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			w.look()
		}
	}
}

func (w *common) look() {
	if now := w.hello(); !reflect.DeepEqual(now, w.said) {
		w.said = now
		w.links.Announce()
	}
	for _, l := range w.links.All() {
		if h, _ := l.Hello(); l.Up() && l.Name() != w.said.Name {
			w.compare(l, h)
			w.compareLimits(h)
		}
	}
}

// compare closes the link to a node whose settings have turned out to differ since the handshake.
// The next handshake with that node is refused.
func (w *common) compare(l *link.Link, h link.Hello) {
	why := link.Differ(w.said, h)
	if w.differ[h.Name]++; why == nil {
		delete(w.differ, h.Name)
	}
	if w.differ[h.Name] >= differsBeats {
		l.End(why)
	}
}

// compareLimits logs a warning if a node's limits differ from this node's. The node is not refused,
// because operators change limits one node at a time.
func (w *common) compareLimits(h link.Hello) {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(h.Limits)) {
		if here, known := w.said.Limits[name]; known && here != h.Limits[name] {
			all = append(all, fmt.Sprintf("%s is %s here and %s there", name, here, h.Limits[name]))
		}
	}
	text := strings.Join(all, ", ")
	if text != "" && text != w.limits[h.Name] {
		w.cfg.Log.Warn("limits of nodes differ: what one takes another may refuse", "node", h.Name, "limits", text)
	}
	w.limits[h.Name] = text
}
