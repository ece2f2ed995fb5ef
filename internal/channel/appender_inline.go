package channel

// startStoring starts storing the waiting pushes. It wakes the loaders, which bring channels up to
// date with the store, and the appenders, which write the messages. If the store never blocks,
// startStoring does their work in the calling goroutine instead.
func (h *Hub) startStoring() {
	if !h.cfg.Instant {
		h.loader.queue.wake()
		h.appender.queue.wake()
		return
	}
	t, ok := h.appender.inlineBuffers.Get().(*inlineBuffers)
	if !ok {
		t = new(inlineBuffers)
	}
	h.loader.runInline(h, t)
	h.appender.runInline(h, t)
	h.appender.inlineBuffers.Put(t)
}

// inlineBuffers holds the buffers that startStoring reuses.
type inlineBuffers struct {
	batch    batch
	channels []*Channel
}

// runInline brings all channels in the loader's queue up to date with the store. It does the work
// in the calling goroutine.
func (l *loader) runInline(h *Hub, t *inlineBuffers) {
	for t.channels = l.queue.tryTake(t.channels, 1); len(t.channels) > 0; t.channels = l.queue.tryTake(t.channels, 1) {
		l.load(h, h.table.locate(t.channels[0]))
	}
	clear(t.channels)
}

// runInline stores the pushes of all queued channels in the calling goroutine.
func (a *appender) runInline(h *Hub, t *inlineBuffers) {
	for t.channels = a.queue.tryTake(t.channels, maxBatchChannels); len(t.channels) > 0; t.channels = a.queue.tryTake(t.channels, maxBatchChannels) {
		a.processBatch(h, &t.batch, t.channels)
		clear(t.channels)
	}
}
