package channel

import "context"

// readMissed emits the key's stored messages above the ID "from". Either another node has appended
// them, or this node did and got no confirmation. If some no longer exist, the subscribers are
// disconnected. The steps are:
//
//  1. Read pages and emit their messages, until a page is empty.
//  2. Read the key's last ID. If it is new and above those messages, go back to step 1.
//  3. Move the cursor to that ID (finishReadMissed).
//
// isConclusive means that no delayed append can reach the store any more. A message in doubt that
// this read does not find was then never stored.
//
// It is the lighter form of loader.sync that follows an append. It suits a channel that knew the
// key's last stored ID before that append, and it does not merge a feed with what it reads.
func (l *loader) readMissed(ctx context.Context, h *Hub, at location, from int64, isConclusive bool) error {
	// After an unknown outcome, the messages are taken to be this node's own. That matters to
	// pattern subscribers, which get a message only from the node that has appended it.
	at.bucket.mu.Lock()
	isOwnAppend := at.channel.state.has(outcomeUnknown)
	at.bucket.mu.Unlock()

	readTo := from    // the ID of the last message that was read
	lookedFor := from // the highest last ID that has caused another round
	for {
		var err error
		if readTo, err = l.emitPages(ctx, h, at, readTo, isOwnAppend); err != nil {
			return err
		}
		info, err := h.reader.info(ctx, at.channel.key)
		if err != nil {
			return err
		}

		// Suppose that the pages end at 20, but the last ID is 24. That message was either stored
		// just after the last page was read, or no longer exists. One more round tells which.
		if info.Last > readTo && info.Last > lookedFor {
			lookedFor = info.Last
			continue
		}

		// If a key that had messages now looks new, recordOf checks whether the store has had a
		// loss.
		hadMessages := readTo > 0
		record := h.reader.recordOf(ctx, info, nil, hadMessages)
		h.Flush(l.finishReadMissed(h, at, record, isConclusive))
		return nil
	}
}

// emitPages passes the stored messages above the ID "from" to emitter.emitMissed. It returns the ID
// of the last one, or "from" if there is none.
func (l *loader) emitPages(ctx context.Context, h *Hub, at location, from int64, isOwnAppend bool) (int64, error) {
	for {
		found, err := h.reader.readPage(ctx, at.channel.key, from)
		if err != nil || len(found) == 0 {
			return from, err
		}
		h.Flush(h.emitter.emitMissed(at, found, isOwnAppend))
		from = found[len(found)-1].ID
	}
}

// finishReadMissed makes record.last the channel's last stored ID. If the read was conclusive, it
// has also settled any unknown outcome.
func (l *loader) finishReadMissed(h *Hub, at location, record keyRecord, isConclusive bool) (touched SinkSet) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()

	c := at.channel
	// If the store has lost the key's data, the read proves nothing: the message in doubt may have
	// been stored before the loss. The subscribers must then resume, to get a gap notice.
	if c.state.has(outcomeUnknown) && l.isRecordLost(h, c, record) {
		touched = h.emitter.disconnectForGap(c)
	}
	touched |= h.emitter.skipTo(c, record.last)
	c.lastStored = record.last // skipTo only raises it, but it is lower after a loss.
	if isConclusive {
		c.resolveUnknown()
	}
	return touched
}
