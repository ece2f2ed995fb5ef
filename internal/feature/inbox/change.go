package inbox

import (
	"context"
	"math"
	"time"

	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/peers"
)

// Change changes the inbox of the read marker h, and returns when the change is durable. It ignores
// messages that are not stored. c must have passed its method Check. The error may match
// positions.ErrTooManyMarks, positions.ErrNoRoom, message.ErrNotIssued or message.ErrOldNodes. After any other error, a
// part of the change may have been made, and the caller should repeat it.
func (s *Service) Change(ctx context.Context, g grant.Grant, h message.Holder, c Change) (State, error) {
	if err := peers.RequireInbox(s.cfg.Nodes); err != nil {
		return State{}, err
	}
	changed, err := grant.Use(g, grant.Subscribe, func(key string) (positions.Marks, error) { return s.marksFor(ctx, key, c) })
	if err == nil && len(changed) > 0 {
		err = s.cfg.Positions.SetMarks(ctx, g, h, changed, s.survey)
	}
	if err != nil {
		return State{}, err
	}
	// Read the marks again, so that the last of several concurrent changes reports them all.
	receipt, err := s.Status(ctx, g, h)
	if err == nil && len(changed) > 0 {
		s.announce(ctx, g.Key(), &receipt, notice{c.Client, c.Mark, changed.IDs()})
	}
	return receipt.inboxState(s.cfg.Now()), err
}

// marksFor returns the marks that c sets.
func (s *Service) marksFor(ctx context.Context, key string, c Change) (positions.Marks, error) {
	marks, now := positions.Marks{}, s.cfg.Now()
	if c.Seen != nil {
		id, err := s.cfg.Positions.CheckID(ctx, key, int64(*c.Seen))
		if err != nil {
			return nil, err
		}
		marks.SetSeen(id)
	}
	if c.Mute != nil {
		marks.SetMute(0)
		if end := time.UnixMilli(int64(*c.Mute)); end.After(now) {
			marks.SetMute(message.IDAt(end))
		}
	}
	ids := sortIDs(c.IDs)
	if len(ids) == 0 {
		return marks, nil
	}
	kind, value := c.flag()
	sc := s.counter.newScanner(key, fullCount, func(m *message.Message) bool {
		if hasID(ids, m) {
			marks.Set(kind, m.FirstID(), value, m.Expires)
		}
		return true
	})
	if err := sc.scan(ctx, ids[0]-1, math.MaxInt64); err != nil {
		return nil, err
	}
	return marks, sc.finishWith(ctx, ids)
}

// survey implements positions.Survey.
func (s *Service) survey(ctx context.Context, key string, marker positions.Receipt) (func(int64) positions.MessageState, error) {
	unmarked := Receipt{Receipt: marker}
	states := map[int64]positions.MessageState{}
	sc := s.counter.newScanner(key, fullCount, func(m *message.Message) bool {
		states[m.FirstID()] = positions.MessageUnread
		if unmarked.flagsOf(m).IsRead {
			states[m.FirstID()] = positions.MessageRead
		}
		return true
	})
	if err := sc.scan(ctx, 0, math.MaxInt64); err != nil {
		return nil, err
	}
	sc.emitEditsAfter(0)
	info, err := s.cfg.Store.Info(ctx, key)
	return func(id int64) positions.MessageState {
		state, exists := states[id]
		if !exists && (id > sc.cutAt || id < info.First) {
			return positions.MessageMissing
		}
		return state
	}, err
}
