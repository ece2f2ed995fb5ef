package cluster

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"gopush/internal/base/sleep"
	"gopush/internal/cluster/link"
)

// maxMismatchBeats is the number of consecutive heartbeat intervals for which the common settings
// of two nodes must differ before their link is closed. The delay is needed because two nodes never
// learn of a changed setting or store at exactly the same time.
const maxMismatchBeats = 3

// settingsWatcher checks the settings that must be equal on all nodes. It is used by a single
// goroutine.
type settingsWatcher struct {
	*localNode
	hello func() link.Hello // returns the current Hello of this node

	announced link.Hello // the last Hello that this node announced
	// number of consecutive heartbeat intervals in which a node's settings differed, by node name
	mismatchBeats map[string]int
	// the last logged difference between a node's Hello.Limits and this node's, by node name
	loggedLimits map[string]string
}

// watchSettings compares this node's settings with those of the linked nodes until ctx ends. It
// also announces changes of this node's Hello.
func watchSettings(ctx context.Context, self *localNode, hello func() link.Hello, r *rotations) {
	w := settingsWatcher{
		localNode:     self,
		hello:         hello,
		announced:     hello(),
		mismatchBeats: map[string]int{},
		loggedLimits:  map[string]string{},
	}
	for range sleep.Ticks(ctx, w.beat) {
		w.check()
		r.update(w.log, w.announced.Digests, w.linkedDigests())
	}
}

// linkedDigests returns the digests of the linked nodes, by name.
func (w *settingsWatcher) linkedDigests() map[string]link.Digests {
	all := map[string]link.Digests{}
	for _, l := range w.links.All() {
		if h, _ := l.Hello(); l.Up() && l.Name() != w.announced.Name {
			all[l.Name()] = h.Digests
		}
	}
	return all
}

func (w *settingsWatcher) check() {
	if now := w.hello(); !reflect.DeepEqual(now, w.announced) {
		w.announced = now
		w.links.Announce()
	}
	for _, l := range w.links.All() {
		if h, _ := l.Hello(); l.Up() && l.Name() != w.announced.Name {
			w.compare(l, h)
			w.compareLimits(h)
		}
	}
	maps.DeleteFunc(w.mismatchBeats, func(name string, _ int) bool { return w.links.To(name) == nil })
	maps.DeleteFunc(w.loggedLimits, func(name, _ string) bool { return w.links.To(name) == nil })
}

// compare checks the settings that all nodes must share against h, the Hello of the node at the
// other end of l. It closes l if they have differed for maxMismatchBeats heartbeat intervals. The
// next handshake with that node then fails because of the same difference.
func (w *settingsWatcher) compare(l *link.Link, h link.Hello) {
	reason := link.CompareSettings(w.announced, h)
	if reason == nil {
		delete(w.mismatchBeats, h.Name)
		return
	}

	w.mismatchBeats[h.Name]++
	if w.mismatchBeats[h.Name] >= maxMismatchBeats {
		l.Disconnect(reason)
	}
}

// compareLimits logs a warning if a node's limits differ from this node's. The node is not refused,
// because operators change limits one node at a time.
func (w *settingsWatcher) compareLimits(h link.Hello) {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(h.Limits)) {
		if here, known := w.announced.Limits[name]; known && here != h.Limits[name] {
			all = append(all, fmt.Sprintf("%s is %s here and %s there", name, here, h.Limits[name]))
		}
	}
	text := strings.Join(all, ", ")
	if text != "" && text != w.loggedLimits[h.Name] {
		w.log.Warn("limits of nodes differ: one node may refuse a request that another node accepts", "node", h.Name, "limits", text)
	}
	w.loggedLimits[h.Name] = text
}
