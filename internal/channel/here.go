package channel

// haveStored starts storing the waiting pushes. It wakes the loaders and appenders or, if the store
// never blocks, does their work in the calling goroutine.
func (h *Hub) haveStored() {
	if !h.cfg.Instant {
		h.loading.wake()
		h.appending.wake()
		return
	}
	t, ok := h.turns.Get().(*turnHere)
	if !ok {
		t = new(turnHere)
	}
	h.loadHere(t)
	h.appendHere(t)
	h.turns.Put(t)
}

// turnHere holds the buffers that haveStored reuses.
type turnHere struct {
	batch    batch
	channels []*Channel
}

// loadHere does the work of the loaders.
func (h *Hub) loadHere(t *turnHere) {
	for t.channels = h.loading.takeNow(t.channels, 1); len(t.channels) > 0; t.channels = h.loading.takeNow(t.channels, 1) {
		h.load(h.placeOf(t.channels[0]))
	}
	clear(t.channels)
}

// appendHere does the work of the appender.
func (h *Hub) appendHere(t *turnHere) {
	for t.channels = h.appending.takeNow(t.channels, maxBatchChannels); len(t.channels) > 0; t.channels = h.appending.takeNow(t.channels, maxBatchChannels) {
		h.turn(&t.batch, t.channels)
		clear(t.channels)
	}
}
