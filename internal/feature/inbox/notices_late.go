package inbox

import (
	"context"
	"errors"
	"strings"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

const (
	// maxLateNotices limits the queue of late notices. If it is full, all clients load their
	// messages again instead.
	maxLateNotices = 1024
	// lateNoticeDelay gives the store time to finish a write whose request has ended. It is also
	// the pause between attempts while the store fails.
	lateNoticeDelay = time.Second
)

// A lateNotice stands for a change that may be stored although its request has failed, for example
// because the user has clicked a notification and thereby left the page.
type lateNotice struct {
	key, user string
	ids       []int64
	due       time.Time
}

// isInterrupted reports whether err means that the store or the caller did not complete a request,
// as opposed to a refusal.
func isInterrupted(err error) bool {
	return errors.Is(err, message.ErrUnknown) || errors.Is(err, message.ErrUnavailable) ||
		errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// announceIfInterrupted queues a notice if err has interrupted a change by h. The IDs are those of
// the messages whose marks may have changed.
func (s *Service) announceIfInterrupted(err error, key string, h message.Holder, ids []int64) {
	if h.User == "" || !h.IsReadMarker() || !isInterrupted(err) {
		return
	}

	s.cfg.Notices.AddPending(1)
	select {
	case s.late <- &lateNotice{strings.Clone(key), strings.Clone(h.User), ids, time.Now().Add(lateNoticeDelay)}:
	default:
		s.hasDroppedLate.Store(true)
		s.cfg.Notices.AddPending(-1)
	}
}

// sendLateNotices sends the queued notices until ctx ends.
func (s *Service) sendLateNotices(ctx context.Context) {
	for {
		select {
		case n := <-s.late:
			for sleep.For(ctx, time.Until(n.due)) == nil && isInterrupted(s.sendLate(ctx, n)) {
				n.due = time.Now().Add(lateNoticeDelay)
			}
		case <-ctx.Done():
			return
		}
		// The clients are told to reload here, and not when the notice is dropped, because the
		// store has just answered and can serve their reads.
		if s.hasDroppedLate.Swap(false) {
			s.cfg.Notices.ReloadLocal()
			s.cfg.Notices.ReloadRemote()
		}
		s.cfg.Notices.AddPending(-1)
	}
}

// sendLate sends the current counts. The notice names no mark, because the change may have failed.
func (s *Service) sendLate(ctx context.Context, n *lateNotice) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StoreTimeout)
	defer cancel()
	receipt, err := s.Status(ctx, grant.OnBehalfOf(n.user, n.key, s.cfg.Removals), message.Holder{User: n.user})
	if err == nil {
		s.announce(ctx, n.key, &receipt, notice{ids: n.ids})
	}
	return err
}
