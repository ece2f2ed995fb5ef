package streams

// A store that was restored, or has failed over to a lagging replica, may lack the last appends of
// an open stream. Another append would hide that hole for ever, so the owner closes such a stream
// as Lost. There are two signs of a loss:
//
//   - The key's last ID is above the ID of its newest message. The embedded store and PostgreSQL
//     raise the last ID of every key after a loss.
//   - The owner remembers a later message than the store has. Redis gives no other sign.

import (
	"context"
	"time"

	"gopush/internal/message"
)

const (
	// producerRecoveryTime is how long after a loss the readers leave a stream open for its
	// producer.
	producerRecoveryTime = time.Minute
	// minIdleTime is the time without a write after which reads look for a loss. So the readers of
	// a busy stream cause no further calls of the store.
	minIdleTime = time.Second
)

// noteLoss sets s.hasLoss, given the owner's earlier snapshot of the same key.
func (s *snapshot) noteLoss(earlier *snapshot) {
	s.highestSeen = s.messageID
	if earlier.ID == s.ID {
		s.highestSeen = max(s.messageID, earlier.highestSeen)
	}
	s.hasLoss = s.condition == alive && !s.IsClosed() && !s.IsDeleted && max(s.last, s.highestSeen) > s.messageID
}

// mustCloseBefore reports whether the stream must be closed as Lost before c can be applied. The
// only producer of a stream may continue in its epoch, because its numbers reveal a hole.
func (s *snapshot) mustCloseBefore(c *change) bool {
	p := c.request.producer
	continues := p.ID != "" && p.ID == s.writer.ID && p.Epoch == s.writer.Epoch && len(s.others) == 0
	return s.hasLoss && (c.op == opCheck || c.kind == message.StreamNext && !continues)
}

// closeIfLost asks the owner to close the stream r if the store reports a loss, and updates r. The
// request that closed the stream may be among the lost ones, so its readers would wait in vain. A
// failure is ignored, because the next read tries again.
func (s *Service) closeIfLost(ctx context.Context, key string, r *record) {
	now := s.cfg.Now()
	if r.IsClosed() || now.Sub(r.Written) < minIdleTime {
		return
	}
	info, err := s.cfg.Store.Info(ctx, key)
	if err != nil || info.Last <= r.messageID || r.writer.ID != "" && now.Sub(message.IDTime(info.Last)) < producerRecoveryTime {
		return
	}
	if a, err := s.ask(ctx, key, &request{op: opCheck}); err == nil && a.ID == r.ID {
		r.State = a.State
	}
}
