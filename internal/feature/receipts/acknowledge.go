package receipts

import (
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// Ack is a client's request to move its position, which is the highest ID that it has acknowledged.
type Ack struct {
	Grant  grant.Grant // names the key
	Holder message.Holder
	ID     int64
	Client string // the ID of the connection that sent the request, or empty
}

// Receipt describes a position.
type Receipt struct {
	message.Holder
	Acknowledged int64     // the position; 0 if nothing was acknowledged
	Time         time.Time // when that ID was acknowledged; zero if nothing was
	Marks        Marks     // empty for a device
	// Unread is the number of stored messages that are neither read nor archived; see flagsOf.
	// Unseen is the number of those that are above both the position and the seen messages.
	Unread, Unseen int
	// MoreUnread means that Unread is only a lower bound, because there were too many messages.
	MoreUnread bool
}

func newReceipt(h message.Holder, p position, marks Marks) Receipt {
	if p.id == 0 {
		return Receipt{Holder: h, Marks: marks}
	}
	return Receipt{Holder: h, Marks: marks, Acknowledged: p.id, Time: time.UnixMilli(p.time)}
}

// Acknowledge moves a position forward to a.ID, and returns when the position is durable. A lower
// ID does not move it, and is not an error. The error is message.ErrNotIssued if the key has not had
// a message with such a high ID. After any other error, the caller should repeat the request.
//
// For a read marker, Acknowledge also clears the marks "read" and "unread" up to a.ID.
func (s *Service) Acknowledge(ctx context.Context, a Ack) (Receipt, error) {
	key := a.Grant.Key()
	id, err := grant.Use(a.Grant, grant.Subscribe, func(key string) (int64, error) { return s.checkID(ctx, key, a.ID) })
	if err != nil {
		return Receipt{}, err
	}
	at := slot{key, a.Holder}
	defer s.Hold(key, a.Holder.User)()
	marks, err := s.registry.loadMarks(ctx, at)
	if err != nil {
		return Receipt{}, err
	}
	old, owned, err := s.loadJoining(ctx, a.Grant, a.Holder)
	if err != nil {
		return Receipt{}, err
	}
	current := old.merge(position{id: id, time: s.cfg.Now().UnixMilli()})
	if err := s.save(ctx, at, current, owned); err != nil {
		return Receipt{}, fmt.Errorf("save a position: %w", err)
	}
	s.stats.acknowledged.Add(1)
	wereUnread, err := s.registry.clearMarks(ctx, at, marks, id)
	if err != nil {
		return Receipt{}, fmt.Errorf("clear marks: %w", err)
	}
	s.registry.renewMarks(ctx, at, current, marks)
	receipt, err := s.describe(ctx, a.Grant, newReceipt(a.Holder, current, marks), fullCount)
	if err == nil && (current.id > old.id || len(wereUnread) > 0) {
		s.announce(ctx, key, &receipt, notice{a.Client, "read", wereUnread})
	}
	return receipt, err
}

// save writes a position. The map "owned" holds the stored positions of the same user or token, as
// Service.load returns them.
//
// save also writes a position that is stored already. The earlier write may have failed after it
// became visible, but before it reached the store's replicas, so a failover could still undo it.
func (s *Service) save(ctx context.Context, at slot, p position, owned map[message.Holder]record) error {
	stored, isStored := owned[at.holder]
	if !isStored {
		return s.registry.register(ctx, at, p, len(owned) == 0)
	}
	if p.id == stored.id {
		s.renew(at, owned)
	}
	return s.cfg.Store.PutItems(ctx, s.registry.appendItems(nil, at, p, s.cfg.Now()))
}

// Status returns the position of h in the key of g. It neither moves nor creates a position.
func (s *Service) Status(ctx context.Context, g grant.Grant, h message.Holder) (Receipt, error) {
	return s.status(ctx, g, h, fullCount)
}

func (s *Service) status(ctx context.Context, g grant.Grant, h message.Holder, limit countLimit) (Receipt, error) {
	if !h.IsReadMarker() { // A read marker is written as soon as it moves.
		s.flusher.flushIfResponsive(ctx)
	}
	receipt, err := s.loadReceipt(ctx, g, h)
	if err != nil {
		return Receipt{}, err
	}
	return s.describe(ctx, g, receipt, limit)
}

// loadReceipt returns the position and the marks of h, without counts, and renews them.
func (s *Service) loadReceipt(ctx context.Context, g grant.Grant, h message.Holder) (Receipt, error) {
	at := slot{g.Key(), h}
	defer s.Hold(at.key, h.User)()
	// Acknowledge moves the marker before it deletes marks. Read them in the opposite order, so that
	// a message that was marked as read cannot look unread.
	marks, err := s.registry.loadMarks(ctx, at)
	if err != nil {
		return Receipt{}, err
	}
	current, owned, err := s.loadGranted(ctx, g, h)
	if err != nil {
		return Receipt{}, err
	}
	s.renew(at, owned)
	if _, isStored := owned[h]; isStored {
		s.registry.renewMarks(ctx, at, current, marks)
	}
	return newReceipt(h, current, marks), nil
}

// describe returns r with its counts.
func (s *Service) describe(ctx context.Context, g grant.Grant, r Receipt, limit countLimit) (Receipt, error) {
	return grant.Use(g, grant.Subscribe, func(key string) (Receipt, error) {
		receipts := []Receipt{r}
		err := s.counter.count(ctx, key, receipts, limit)
		return receipts[0], err
	})
}

// checkID returns the position that results from acknowledging id, or message.ErrNotIssued.
//
// A client cannot tell which messages were stored, so it may acknowledge an unstored message, whose
// ID is above the last stored ID. Only the nodes that have emitted that message know its ID, so
// checkID asks the nodes. If the ID is valid, the position is the last stored ID.
func (s *Service) checkID(ctx context.Context, key string, id int64) (int64, error) {
	info, err := s.cfg.Store.Info(ctx, key)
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
