package keeper

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
)

const (
	// capacityShare limits the events to this fraction of the store's capacity: a tenth.
	capacityShare = 10
	// trimChunks is the most chunks that one call of the store removes, so that the call is quick.
	trimChunks = 128
)

// trim removes the oldest events, as far as the limits require.
func (r *round) trim(ctx context.Context) error {
	limits, now := r.cfg.Limits(), time.Now()
	maxBytes := r.maxBytes(limits)
	r.backlogPercent.Store(r.measureBacklog(maxBytes))
	minID := max(message.IDAt(now.Add(-limits.Keep)), r.index.firstWithin(maxBytes))
	if r.readers.hasWebhook {
		minID = max(minID, min(r.readers.done+1, message.IDAt(now.Add(-limits.KeepDelivered))))
	}
	// Trim even if the warning fails, because a full store refuses the warning. The next round still
	// finds the groups that have missed events.
	err := r.step(ctx, func(ctx context.Context) error { return r.warnGroups(ctx, minID) })
	// Events that were stored during this round are not in the index, and stay.
	for removed, minID := r.info.First, min(minID, r.info.Last+1); removed != 0 && removed < minID; r.index.dropBelow(removed) {
		removed = minID
		if len(r.index.chunks) > trimChunks {
			removed = min(minID, r.index.chunks[trimChunks].last+1)
		}
		if trimErr := r.trimBelow(ctx, removed); trimErr != nil {
			return errors.Join(err, fmt.Errorf("remove old events: %w", trimErr))
		}
	}
	return err
}

func (r *round) maxBytes(limits Limits) int64 {
	if len(r.index.chunks) > 1 { // Otherwise nothing can be removed, and the store need not be asked.
		if _, capacity := r.cfg.Store.Space(); capacity > 0 {
			return min(limits.MaxBytes, capacity/capacityShare)
		}
	}
	return limits.MaxBytes
}

func (r *round) trimBelow(ctx context.Context, id int64) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
	defer cancel()
	_, err := r.cfg.Store.Trim(ctx, events.Key, -1, id)
	return err
}
