package positions

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store"
)

// Ack is a client's request to move its position, which is the highest ID that it has acknowledged.
type Ack struct {
	Grant  grant.Grant // names the key
	Holder message.Holder
	ID     int64
	Client string // the ID of the connection that sent the request, or empty
	// MayEnrol means that a backend marks the whole key as read. That is an enrolment if the user
	// has no position in the key yet.
	MayEnrol bool
}

// Receipt describes a position.
type Receipt struct {
	message.Holder
	Acknowledged int64     // the position; 0 if nothing was acknowledged
	Time         time.Time // when that ID was acknowledged; zero if nothing was
	Marks        Marks     // empty for a device
	EnrolledAt   int64     // the position with which a backend has enrolled the user, or 0
}

func newReceipt(h message.Holder, p position, marks Marks) Receipt {
	if p.id == 0 {
		return Receipt{Holder: h, Marks: marks}
	}
	return Receipt{Holder: h, Marks: marks, Acknowledged: p.id, Time: time.UnixMilli(p.time), EnrolledAt: p.enrolledAt}
}

// AckResult is the outcome of an Ack.
type AckResult struct {
	Receipt
	HasMoved   bool
	WereUnread []int64 // the first IDs of the messages that have lost the mark "unread"
}

// Acknowledge moves a position forward to a.ID, and returns when the position is durable. A lower
// ID does not move it, and is not an error. The error is message.ErrNotIssued if the key has not had
// a message with such a high ID. After any other error, the caller should repeat the request.
//
// For a read marker, Acknowledge also clears the marks "read" and "unread" up to a.ID.
func (s *Service) Acknowledge(ctx context.Context, a Ack) (AckResult, error) {
	key := a.Grant.Key()
	id, err := grant.Use(a.Grant, grant.Subscribe, func(key string) (int64, error) { return s.CheckID(ctx, key, a.ID) })
	if err != nil {
		return AckResult{}, err
	}
	at := slot{key, a.Holder}
	defer s.Hold(key, a.Holder.User)()
	marks, err := s.registry.loadMarks(ctx, at)
	if err != nil {
		return AckResult{}, err
	}
	old, owned, err := s.loadJoining(ctx, a.Grant, a.Holder)
	if err != nil {
		return AckResult{}, err
	}
	current := old.merge(position{id: id, time: s.cfg.Now().UnixMilli()})
	if a.MayEnrol && len(owned) == 0 {
		current.enrolledAt = id
	}
	if a.Holder.IsReadMarker() && id > old.id && s.cfg.LatestExpiry != nil {
		latest, err := s.cfg.LatestExpiry(ctx, key, old.id, id)
		if err = cmp.Or(err, s.CatchUp(ctx), a.Grant.Check(grant.Subscribe)); err != nil {
			return AckResult{}, err
		}
		current.until = max(current.until, latest+1)
	}
	if err := s.save(ctx, at, current, owned); err != nil {
		return AckResult{}, fmt.Errorf("save a position: %w", err)
	}
	s.stats.acknowledged.Add(1)
	wereUnread, err := s.registry.clearMarks(ctx, at, marks, id)
	if err != nil {
		return AckResult{}, fmt.Errorf("clear marks: %w", err)
	}
	s.registry.renewMarks(ctx, at, current, marks)
	return AckResult{newReceipt(a.Holder, current, marks), current.id > old.id, wereUnread.IDs()}, nil
}

// save writes a position. The map "owned" holds the stored positions of the same user or token, as
// Service.load returns them.
//
// A device repeats its last receipt whenever it reconnects, so save does not write a position again
// that has settled.
func (s *Service) save(ctx context.Context, at slot, p position, owned map[message.Holder]record) error {
	stored, isStored := owned[at.holder]
	if !isStored {
		return s.registry.register(ctx, at, p, len(owned) == 0)
	}
	if p.id == stored.id {
		s.renew(at, owned)
		if s.cfg.hasSettled(at, stored) && !s.cfg.isRecentlyErased(at.holder.User) {
			return nil
		}
	}
	return s.cfg.Store.PutItems(ctx, s.registry.appendItems(nil, at, p, s.cfg.Now()))
}

// settlingTime is the time after which the replicas of a healthy store are assumed to have a write.
const settlingTime = time.Minute

// hasSettled reports whether a stored position needs no further confirmation by the store. A recent
// write may have failed after it became visible, but before it reached the store's replicas, so a
// failover could still undo it.
func (c *Config) hasSettled(at slot, stored record) bool {
	written := stored.expires.Add(-c.keepOf(at)) // This is later if messages have extended its life.
	return c.Now().Sub(written) >= settlingTime && store.CheckHealth(c.Store) == nil
}

// Load returns the position and the marks of h in the key of g, and renews them. It neither moves
// nor creates a position. The marks may lack the times at which they were set.
func (s *Service) Load(ctx context.Context, g grant.Grant, h message.Holder) (Receipt, error) {
	if !h.IsReadMarker() { // A read marker is written as soon as it moves.
		s.flusher.flushIfResponsive(ctx)
	}
	at := slot{g.Key(), h}
	defer s.Hold(at.key, h.User)()
	var state markerState
	var err error
	if h.IsReadMarker() {
		state, err = s.loadMarker(ctx, g, h, nil)
	} else {
		state.current, state.owned, err = s.loadGranted(ctx, g, h)
	}
	if err != nil {
		return Receipt{}, err
	}
	s.renew(at, state.owned)
	if _, isStored := state.owned[h]; isStored {
		s.registry.renewMarks(ctx, at, state.current, state.marks)
	}
	return newReceipt(h, state.current, state.marks), nil
}

// CheckID returns the position that results from acknowledging id. The error matches
// message.ErrNotIssued if id is too high, or is a Unix time.
//
// A client cannot tell which messages were stored, so it may acknowledge an unstored message, whose
// ID is above the last stored ID. Only the nodes that have emitted that message know its ID, so
// CheckID asks the nodes. If the ID is valid, the position is the last stored ID.
func (s *Service) CheckID(ctx context.Context, key string, id int64) (int64, error) {
	info, err := s.cfg.Store.Info(ctx, key)
	err = cmp.Or(err, message.CheckNotTime(id, info.First))
	if err != nil || id <= info.Last {
		return id, err
	}
	for _, node := range []string{s.cfg.Nodes.Self(), ""} { // Ask this node first, and then all.
		marks, _, _ := s.highWater.Ask(ctx, node, key)
		if len(marks) > 0 && id <= slices.Max(marks) {
			return info.Last, nil
		}
	}
	return 0, message.ErrNotIssued
}

func (s *Service) answerHighWater(_ context.Context, key string) ([]int64, error) {
	if s.cfg.HighWater == nil {
		return nil, nil
	}
	return []int64{s.cfg.HighWater(key)}, nil
}
