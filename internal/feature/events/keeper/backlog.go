package keeper

import "gopush/internal/feature/events"

// BacklogPercent returns how much of the space for events is taken by those that the webhook or a
// consumer group has not read. Beyond 100, such events are removed. Only the leader knows the
// backlog, and other nodes return 0.
func (k *Keeper) BacklogPercent() int64 {
	if !k.cfg.Nodes.Leads(events.Key) {
		return 0
	}
	return k.backlogPercent.Load()
}

// measureBacklog returns the value for BacklogPercent.
func (r *round) measureBacklog(maxBytes int64) int64 {
	if r.index.bytes == 0 || !r.readers.hasWebhook && len(r.readers.groups) == 0 {
		return 0
	}
	var unread int64
	for i := len(r.index.chunks) - 1; i >= 0 && r.index.chunks[i].last > r.readers.done; i-- {
		unread += r.index.chunks[i].bytes
	}
	count := int64(r.info.Length) * unread / r.index.bytes // The index has only sizes.
	return max(100*unread/max(maxBytes, 1), 100*count/events.MaxStored)
}
