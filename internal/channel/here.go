package channel

// haveStored starts storing the waiting pushes. It wakes the loaders and appenders or, if the store
// never blocks, does their work in the calling goroutine.
func (h *Hub) haveStored() {
	if !h.cfg.Instant {
		h.loader.queue.wake()
		h.appender.queue.wake()
		return
	}
	t, ok := h.appender.turns.Get().(*turnHere)
	if !ok {
		t = new(turnHere)
	}
	h.loader.loadHere(h, t)
	h.appender.appendHere(h, t)
	h.appender.turns.Put(t)
}

// turnHere holds the buffers that haveStored reuses.
type turnHere struct {
	batch    batch
	channels []*Channel
}

// loadHere does the work of the loaders.
func (l *loader) loadHere(h *Hub, t *turnHere) {
	for t.channels = l.queue.takeNow(t.channels, 1); len(t.channels) > 0; t.channels = l.queue.takeNow(t.channels, 1) {
		l.load(h, h.table.placeOf(t.channels[0]))
	}
	clear(t.channels)
}

// appendHere does the work of the appender.
func (a *appender) appendHere(h *Hub, t *turnHere) {
	for t.channels = a.queue.takeNow(t.channels, maxBatchChannels); len(t.channels) > 0; t.channels = a.queue.takeNow(t.channels, maxBatchChannels) {
		a.turn(h, &t.batch, t.channels)
		clear(t.channels)
	}
}
