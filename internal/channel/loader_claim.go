package channel

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"gopush/internal/store"
)

// errSyncFailed is the error of a push if the messages that another node stored for its key cannot
// be read.
var errSyncFailed = fmt.Errorf("%w: what another node stored for the key could not be read", store.ErrUnavailable)

// claimKey claims key, beginning new epochs as necessary. After that, the store refuses abandoned
// appends to the key. own returns the Owner of the claim and the key's record.
func (l *loader) claimKey(h *Hub, ctx context.Context, key string) (*store.Owner, store.Info, error) {
	for e := h.clock.epoch; ; {
		owner := e.owner.Load()
		owned, info, err := (*store.OwnedError)(nil), store.Info{}, error(&store.OwnedError{})
		if owner.Epoch > 0 {
			if info, err = l.claim(ctx, store.Claim{Key: key, Owner: *owner}); errors.As(err, &owned) {
				h.Stats.Disowned.Add(1)
			}
		}
		switch {
		case err == nil:
			return owner, info, nil
		case errors.As(err, &owned):
			err = h.clock.leaveEpoch(ctx, owned.Epoch)
		}
		// Do not wrap err. If it is ErrUnknown, that refers to the claim, and must not make the
		// outcome of the push look unknown.
		if err != nil {
			return nil, store.Info{}, fmt.Errorf("%w: whether this node owns the key could not be settled: %v", store.ErrUnavailable, err)
		}
	}
}

// claimChannel claims the channel's key, and returns the key's last stored ID as last. The caller
// must then read the messages that other nodes have stored up to that ID. If that read fails, it is
// retried later.
func (l *loader) claimChannel(h *Hub, ctx context.Context, at location) (owner *store.Owner, last int64, err error) {
	owner, info, err := l.claimKey(h, ctx, at.channel.key)
	if err != nil {
		return nil, 0, err
	}
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if c.state&outcomeUnknown != 0 {
		return owner, info.Last, nil
	}
	l.noteLastStored(h, c, info.Last)
	return owner, info.Last, nil
}

// needsClaim reports whether the pushes that wait in c need a claim. The bucket is locked.
func (c *Channel) needsClaim() bool {
	return c.state&notClaimed != 0 && c.hasWaitingPushes() && (c.receivers() > 0 || slices.ContainsFunc(c.extra.queue, (*pendingPush).isStored))
}

// isReadConclusive reports whether the next read of the store is conclusive for c, because no
// append that this node has abandoned can take effect any more. The argument owner is the identity
// under which the key has just been claimed, or nil. A new claim makes the store refuse abandoned
// appends. If c is a relay, the claim by the key's next owner has that effect. The bucket is
// locked.
func (l *loader) isReadConclusive(h *Hub, c *Channel, owner *store.Owner) bool {
	if h.clock.epoch == nil {
		return h.appender.abandoned.Load() == 0 // a blocked append may still succeed
	}
	return owner != nil || c.state&relayed != 0
}

// failUnclaimed fails the waiting pushes that need a claim, if err means that the claim has failed.
// The bucket is locked.
func (l *loader) failUnclaimed(h *Hub, c *Channel, err error) (touched SinkSet) {
	if err == nil || errors.Is(err, errIDLimit) || !c.needsClaim() {
		return 0
	}
	hasSubscribers := c.receivers() > 0
	c.extra.queue = slices.DeleteFunc(c.extra.queue, func(p *pendingPush) bool {
		switch {
		case p.isDuplicate:
			p.acknowledgeDuplicate()
		case p.isStored() || hasSubscribers && !h.clock.isSoleWriter():
			p.fail(err)
		default:
			return false
		}
		touched |= p.call.from
		return true
	})
	return touched
}
