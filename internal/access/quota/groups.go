package quota

import (
	"context"
	"errors"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// ChargedGroups is a store of consumer groups that charges new groups, consumers and pending
// entries to an owner. It refuses nothing, so the caller must call Limiter.Check first.
//
// Reads and claims are charged by the messages that they return. If their outcome is unknown, they
// return none, so their pending entries stay uncharged, and so does a new consumer until its next
// delivery. The shares leave room for an estimate that is too low.
type ChargedGroups struct {
	store.Groups
	Limiter *Limiter // may be nil
	Owner   Owner
}

// mayHaveWritten reports whether a write that has returned err may have taken effect.
func mayHaveWritten(err error) bool { return err == nil || errors.Is(err, message.ErrUnknown) }

// CreateGroup implements store.Groups.
func (g ChargedGroups) CreateGroup(ctx context.Context, key, group string, last int64, create bool) error {
	err := g.Groups.CreateGroup(ctx, key, group, last, create)
	if mayHaveWritten(err) {
		g.Limiter.Charge(g.Owner, groupObject(key, group), keyRecord(Groups, key))
		g.Limiter.chargeIndexEntry(g.Owner, Groups, key)
	}
	return err
}

// CreateConsumer implements store.Groups.
func (g ChargedGroups) CreateConsumer(ctx context.Context, key, group, consumer string) (bool, error) {
	isNew, err := g.Groups.CreateConsumer(ctx, key, group, consumer)
	if mayHaveWritten(err) {
		g.Limiter.Charge(g.Owner, consumerObject(key, group, consumer))
	}
	return isNew, err
}

// ReadGroup implements store.Groups.
func (g ChargedGroups) ReadGroup(ctx context.Context, r message.GroupRead) ([]message.Message, error) {
	found, err := g.Groups.ReadGroup(ctx, r)
	g.Limiter.ChargeRead(g.Owner, &r, found)
	return found, err
}

// ReadPending implements store.Groups. It creates the consumer even if nothing is pending.
func (g ChargedGroups) ReadPending(ctx context.Context, key, group, consumer string, after int64, count, maxBytes int) ([]message.Delivery, error) {
	found, err := g.Groups.ReadPending(ctx, key, group, consumer, after, count, maxBytes)
	if mayHaveWritten(err) {
		g.Limiter.Charge(g.Owner, consumerObject(key, group, consumer))
	}
	return found, err
}

// ClaimPending implements store.Groups. Only a forced claim can add pending entries.
func (g ChargedGroups) ClaimPending(ctx context.Context, c message.PendingClaim, ids []int64) ([]message.Message, error) {
	claimed, err := g.Groups.ClaimPending(ctx, c, ids)
	addsNoEntries := !c.Force
	read := message.GroupRead{Key: c.Key, Group: c.Group, Consumer: c.Consumer, NoAck: addsNoEntries}
	g.Limiter.ChargeRead(g.Owner, &read, claimed)
	return claimed, err
}

// AutoClaim implements store.Groups. It adds no pending entries, so it costs as much as a read with
// NoAck.
func (g ChargedGroups) AutoClaim(ctx context.Context, c message.PendingClaim, from int64, count int) (claimed []message.Message, gone []int64, next int64, err error) {
	claimed, gone, next, err = g.Groups.AutoClaim(ctx, c, from, count)
	g.Limiter.ChargeRead(g.Owner, &message.GroupRead{Key: c.Key, Group: c.Group, Consumer: c.Consumer, NoAck: true}, claimed)
	return claimed, gone, next, err
}

// entriesPerPart is how many pending entries are charged as one object. Such a part stays charged as
// long as any of its entries is pending. The parts are small, so that one entry that is never
// acknowledged does not keep a whole large read charged.
const entriesPerPart = 64

// ChargeRead charges the consumer and the pending entries of a read that has delivered the given
// messages. Reads that do not pass through ChargedGroups, such as batches, must call it themselves.
func (l *Limiter) ChargeRead(owner Owner, r *message.GroupRead, delivered []message.Message) {
	if len(delivered) == 0 {
		return
	}
	l.Charge(owner, consumerObject(r.Key, r.Group, r.Consumer))
	if r.NoAck {
		return
	}
	for part := range slices.Chunk(delivered, entriesPerPart) {
		// Claimed messages need not be in the order of their IDs.
		first, last := part[0].ID, part[0].ID
		for i := range part {
			first, last = min(first, part[i].ID), max(last, part[i].ID)
		}
		l.Charge(owner, pendingObject(r.Key, r.Group, first, last, len(part)))
	}
}
