package contract

import (
	"strings"

	"gopush/internal/testkit"
)

// inFullStore returns a copy of s whose store is full while the cells are in whileFull.
func inFullStore(s scenario) scenario {
	s.name = strings.TrimSuffix("full-store-"+s.name, "-")
	s.settings.store, s.settings.getsFull = inRedis, true
	// This reserve would still refuse clients for a moment after the store has room again.
	s.settings.lines += "\nbackend_reserve = 0"
	s.events = []func(*site){(*site).fillStore, (*site).enlargeStore}
	return s
}

// whileFull calls end, which deletes data or ends access. In a scenario of inFullStore, each cell
// must call it once.
func (c *cell) whileFull(end func()) {
	if !c.site.settings.getsFull {
		end()
		return
	}
	c.awaitEvent()
	end()
	c.awaitEvent()
}

func (w *site) fillStore() {
	w.setMaxMemory("1")
	testkit.Eventually(w.node.T, "the node finds the store full", func() bool {
		return w.node.MetricText("gopush_store_healthy") == "0"
	})
}

func (w *site) enlargeStore() {
	w.setMaxMemory("0")
	w.awaitStore()
	// Pushes succeed before the next health check, but some features follow that check.
	testkit.Eventually(w.node.T, "the node finds that the store has room", func() bool {
		return w.node.MetricText("gopush_store_healthy") == "1"
	})
}

func (w *site) setMaxMemory(bytes string) {
	if err := w.redis.ConfigSet(w.node.T.Context(), "maxmemory", bytes).Err(); err != nil {
		w.node.T.Fatal(err)
	}
}
