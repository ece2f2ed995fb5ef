package clients

import (
	"context"
	"errors"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/feature/presence"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// The methods in this file check that a client may read something. The read itself may block, so
// the protocol makes it in gateway.Step.Work, with the value that the method returns.

// permission is the backend's answer about a client that wants to read a key without subscribing.
type permission struct {
	key string
	err error
}

// authorizeRead returns an error unless the client may perform an action on key without
// subscribing. If the backend must be asked, the first call starts that and returns ErrPending, and
// the second call returns the result.
func (sv *Service) authorizeRead(s gateway.Session, action auth.Action, key string, do *gateway.Step) error {
	if err := sv.checkKey(s, key); err != nil {
		return err
	}
	if p := sv.guard.Access().Namespaces.For(key); action == auth.Presence && !p.ListsMembers() || action == auth.History && p.HidesHistory {
		return ErrNotAvailable
	}
	var asked *permission
	c := clientOf(s)
	if c.extra != nil {
		asked, c.extra.permission = c.extra.permission, nil
	}
	switch verdict := sv.decide(s, action, key); {
	case verdict == auth.Allowed:
		return nil
	case verdict != auth.AskBackend:
		return ErrDenied
	// An answer about another key belongs to a request that has ended without it, for example after
	// a reload.
	case asked == nil || asked.key != key:
	case asked.err != nil:
		return c.refuse(asked.err, do)
	default:
		return nil
	}
	from := caller(s, proofFor(s, key))
	do.Ask = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		_, err := sv.guard.Hooks.Subscribe(ctx, from, hooks.SubscribeRequest{Key: key})
		return dst, func(gateway.Session) { c.ensureExtra().permission = &permission{key, err} }
	}
	return ErrPending
}

// History checks that the client may read the stored messages of key. Between reading and sending
// them, the protocol must call confirm with the first and the last ID, or with zeros if it sends no
// message. That function records the read. It returns message.ErrRemoved if the backend has removed
// the client from the key in the meantime, and the messages must then not be sent.
func (sv *Service) History(s gateway.Session, key string, do *gateway.Step) (confirm func(first, last int64) error, err error) {
	if err := sv.authorizeRead(s, auth.History, key, do); err != nil {
		return nil, err
	}
	report, isRemoved := s.ReadReport(), s.WatchRemoval(key)
	return func(first, last int64) error {
		if isRemoved() {
			return message.ErrRemoved
		}
		if first != 0 {
			report.Add(key, first, last)
		}
		return nil
	}, nil
}

// Holder checks that the client may acknowledge the messages of key. It returns the holder of the
// device's position, or of the read marker if device is empty.
func (sv *Service) Holder(s gateway.Session, key, device string, do *gateway.Step) (message.Holder, error) {
	if !s.Subscribes(key, gateway.Live) {
		if err := sv.authorizeRead(s, auth.Subscribe, key, do); err != nil {
			return message.Holder{}, err
		}
	}
	holder, err := s.Holder(key, device)
	if err != nil {
		return holder, Explained{ErrDenied, err}
	}
	return holder, nil
}

// Members gives a client access to the members of one key in the whole cluster. Its methods may
// block.
type Members struct {
	cfg *Config
	key string
}

// Members checks that the client may see the members of key.
func (sv *Service) Members(s gateway.Session, key string, do *gateway.Step) (Members, error) {
	if err := sv.authorizeRead(s, auth.Presence, key, do); err != nil {
		return Members{}, err
	}
	return Members{&sv.cfg, key}, nil
}

// List returns the members. If there are more than limit, the error is ErrTooManyMembers.
func (m Members) List(ctx context.Context, limit int) ([]message.Sender, error) {
	members, err := m.cfg.Presence.Members(ctx, m.key, limit)
	return members, m.convertError(err)
}

// Count returns the numbers of connections and users.
func (m Members) Count(ctx context.Context) (presence.Stats, error) {
	stats, err := m.cfg.Presence.Stats(ctx, m.key)
	return stats, m.convertError(err)
}

// convertError converts an error of package presence, which may be nil, to the error for the
// client.
func (m Members) convertError(err error) error {
	if err == nil {
		return nil
	}
	m.cfg.Log.Debug("presence not read", "key", m.key, "err", err)
	switch {
	case errors.Is(err, presence.ErrTooMany):
		return ErrTooManyMembers
	case errors.Is(err, presence.ErrNotKept):
		return ErrNotAvailable
	case errors.Is(err, message.ErrUnavailable):
		return ErrInternal
	}
	return ErrOldNodes
}
