package streams

import (
	"context"
	"errors"
	"strconv"
	"time"

	"gopush/internal/store"
)

// Reads renew a TTL, too. They cannot change the state of the stream, because each read would then
// add a message. So a reader saves the later expiry time as an item. All expiry times are an eighth
// of the TTL too late, and a reader saves a new one only if less than the TTL is left.
const (
	renewalSet   = "streams:renewed"
	slackDivisor = 8
)

// deletedCheckInterval is how often the leader looks whether the forks of a deleted stream still
// exist. A fork normally reports its own deletion at once.
const deletedCheckInterval = 10 * time.Minute

// isDue reports whether a deadline has come. The zero time never comes.
func isDue(deadline, now time.Time) bool { return !deadline.IsZero() && !deadline.After(now) }

// Expiry returns when the stream expires unless readers have renewed it, or zero for never.
func (s *State) Expiry() time.Time {
	switch {
	case s.HasTTL:
		return s.expiryAfterUse(s.Written)
	case !s.ExpiresAt.IsZero() || s.Lifetime == 0:
		return s.ExpiresAt
	}
	return s.Written.Add(s.Lifetime)
}

func (s *State) expiryAfterUse(at time.Time) time.Time {
	return at.Add(s.TTL).Add(s.TTL / slackDivisor)
}

// writerDeadline returns when the stream is abandoned unless it gets an append, or zero for never.
// The argument "workingSince" is the end of the last outage, after which the writer gets time to
// return.
func (s *State) writerDeadline(workingSince time.Time) time.Time {
	if s.IsClosed() || s.WriterTimeout == 0 {
		return time.Time{}
	}
	at := s.Written.Add(s.WriterTimeout)
	if recovered := workingSince.Add(min(s.WriterTimeout, maxRecoveryTime)); recovered.After(at) {
		return recovered
	}
	return at
}

func (s *State) isAbandoned(now time.Time) bool { return isDue(s.writerDeadline(time.Time{}), now) }

// nextCheck returns the earlier one of expiry and the writer's deadline, or zero if there is
// neither.
func (s *State) nextCheck(expiry, workingSince time.Time) time.Time {
	if at := s.writerDeadline(workingSince); expiry.IsZero() || isDue(at, expiry) {
		return at
	}
	return expiry
}

func renewalName(key string, st *State) string { return key + "\x00" + strconv.FormatInt(st.ID, 36) }

// expiry returns a time before which the stream does not expire. If that time has come, the stream
// has expired.
func (s *Service) expiry(ctx context.Context, key string, st *State) (time.Time, error) {
	if at := st.Expiry(); !st.HasTTL || !isDue(at, s.cfg.Now()) {
		return at, nil
	}
	return s.renewedExpiry(ctx, key, st)
}

// hasExpired reports whether the stream r has expired. An old master may lack the append or the
// renewal that has extended the stream's life, so an expiry is confirmed.
func (s *Service) hasExpired(ctx context.Context, key string, r *record) (bool, error) {
	if isDeleted, err := s.hasDeletionNote(ctx, key, r); isDeleted || err != nil {
		return isDeleted, err
	}
	at, err := s.expiry(ctx, key, &r.State)
	if err != nil || !isDue(at, s.cfg.Now()) {
		return false, err
	}
	err = store.ConfirmLast(ctx, s.cfg.Store, key, r.messageID)
	if err == nil {
		at, err = s.expiry(ctx, key, &r.State)
	}
	return isDue(at, s.cfg.Now()), err
}

// renewedExpiry returns the time at which a stream with a TTL expires.
func (s *Service) renewedExpiry(ctx context.Context, key string, st *State) (time.Time, error) {
	at := st.Expiry()
	items, err := s.cfg.Store.GetItems(ctx, renewalSet, []string{renewalName(key, st)})
	if err == nil && items[0] != nil && items[0].Expires.After(at) {
		at = items[0].Expires
	}
	return at, err
}

// renew records that a stream is being read, so that it does not expire within its TTL. The
// argument "st" is a recent state of the stream. It does nothing for a stream without a TTL.
func (s *Service) renew(ctx context.Context, key string, st *State) error {
	now := s.cfg.Now()
	needed := now.Add(st.TTL)
	if !st.HasTTL || !st.Expiry().Before(needed) {
		return nil
	}
	if at, err := s.renewedExpiry(ctx, key, st); err != nil || !at.Before(needed) || isDue(at, now) {
		return err
	}
	at := st.expiryAfterUse(now)
	// A full store refuses the item, but must remain readable. The next read tries again.
	_ = s.cfg.Store.PutItems(ctx, []store.Item{{Set: renewalSet, Name: renewalName(key, st), Version: at.UnixMilli(), Expires: at}})
	return nil
}

// Check closes a stream if it is abandoned, and removes it if it has expired. It returns the state
// afterwards, and the time at which Check must be called again, which is zero for never. The error
// is ErrNotFound if nothing is left of the stream. The argument "workingSince" is the time since
// which writers have been able to append.
//
// Before Check closes or removes a stream whose writer has timed out, it calls the function
// "overdue", and gives up if that fails.
func (s *Service) Check(ctx context.Context, key string, workingSince time.Time, overdue func(*State) error) (st State, next time.Time, err error) {
	now := s.cfg.Now()
	r, id, err := s.head(ctx, key)
	if err != nil {
		return st, next, err
	}
	if r.IsDeleted {
		return r.State, now.Add(deletedCheckInterval), s.pruneForks(ctx, key, &r, id)
	}
	isDeleted, err := s.hasDeletionNote(ctx, key, &r)
	expiry := now
	if err == nil && !isDeleted {
		expiry, err = s.expiry(ctx, key, &r.State)
	}
	next = r.nextCheck(expiry, workingSince)
	if err != nil || !isDue(next, now) {
		return r.State, next, err
	}
	if next.Equal(r.writerDeadline(workingSince)) {
		if err := overdue(&r.State); err != nil {
			return r.State, next, err
		}
	}
	a, err := s.ask(ctx, key, &request{op: opCheck})
	switch {
	case s.isStoreFull(err) && s.removeIfGone(ctx, key):
		return st, time.Time{}, ErrNotFound
	case a.isRemoved:
		s.cleanUp(ctx, key, &a)
		return st, time.Time{}, ErrNotFound
	case errors.Is(err, ErrDeleted) || err == nil && a.IsDeleted:
		return a.State, now.Add(deletedCheckInterval), nil
	case err != nil:
		return st, time.Time{}, err
	}
	expiry, err = s.expiry(ctx, key, &a.State)
	return a.State, a.nextCheck(expiry, workingSince), err
}
