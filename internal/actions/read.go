package actions

import (
	"context"
	"errors"
	"net/http"

	"gopush/internal/access/auth"
	"gopush/internal/access/authority"
	"gopush/internal/feature/inbox"
	"gopush/internal/feature/presence"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// The methods in this file obtain the grants for reads. A read may block, so the protocol makes it
// in gateway.Job.Work.

// permission is the outcome of asking the backend about a client that wants to read a key without
// subscribing.
type permission struct {
	key   string
	grant grant.Grant
	err   error
}

// GrantRead returns a grant with the given rights in key, to which the client need not subscribe.
// If the backend must be asked, the first call starts that and returns ErrPending, and the second
// call returns the result.
func (sv *Service) GrantRead(s gateway.Session, key string, need grant.Rights, do *gateway.Step) (grant.Grant, error) {
	c, request := clientOf(s), sv.request(s, key, need)
	var asked *permission
	if c.extra != nil {
		asked, c.extra.permission = c.extra.permission, nil
	}
	if err := sv.checkRead(s, &request); err != nil {
		return grant.Grant{}, err
	}
	g, err := sv.guard.Grant(request)
	// An answer about another key belongs to a request that has ended without it.
	if err == authority.ErrAsk && asked != nil && asked.key == key {
		g, err = asked.grant, asked.err
	} else if err == authority.ErrAsk {
		q := authority.Question{From: sv.caller(s, key)}
		do.Job.Ask = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
			g, err := sv.guard.Resolve(ctx, request, q)
			return dst, func(gateway.Session) { c.ensureExtra().permission = &permission{key, g, err} }
		}
		return g, ErrPending
	}
	if err != nil {
		return g, c.refuse(err, do)
	}
	do.Job.Key = key
	return g, nil
}

// checkRead returns an error if no client could make the read that r describes.
func (sv *Service) checkRead(s gateway.Session, r *grant.Request) error {
	if r.Need == grant.Subscribe && r.IsSubscribed {
		return nil // A backend may have subscribed the client to a key that it could not ask for.
	}
	if err := sv.checkKey(s, r.Key); err != nil {
		return err
	}
	if p := sv.guard.Access().Namespaces.For(r.Key); r.Need == grant.Presence && !p.ListsMembers() || r.Need&grant.History != 0 && p.HidesHistory {
		return ErrNotAvailable
	}
	return nil
}

// Holder returns the grant of a client that may acknowledge the messages of key. It also returns
// the holder of the device's position, or of the read marker if device is empty.
func (sv *Service) Holder(s gateway.Session, key, device string, do *gateway.Step) (grant.Grant, message.Holder, error) {
	return sv.holderWith(s, key, grant.Subscribe, device, do)
}

func (sv *Service) holderWith(s gateway.Session, key string, need grant.Rights, device string, do *gateway.Step) (grant.Grant, message.Holder, error) {
	g, err := sv.GrantRead(s, key, need, do)
	if err != nil {
		return g, message.Holder{}, err
	}
	holder, err := sv.cfg.Gateway.HolderOf(s.User(), g.Credential(), device)
	if err != nil {
		return g, holder, Explained{ErrDenied, err}
	}
	return g, holder, nil
}

// Members gives a client access to the members of one key in the whole cluster. Its methods may
// block.
type Members struct {
	cfg   *Config
	grant grant.Grant
}

// Members checks that the client may see the members of key.
func (sv *Service) Members(s gateway.Session, key string, do *gateway.Step) (Members, error) {
	g, err := sv.GrantRead(s, key, grant.Presence, do)
	return Members{&sv.cfg, g}, err
}

// List returns the members. If there are more than limit, the error is ErrTooManyMembers.
func (m Members) List(ctx context.Context, limit int) ([]message.Sender, error) {
	members, err := grant.Use(m.grant, grant.Presence, func(key string) ([]message.Sender, error) {
		return m.cfg.Presence.Members(ctx, key, limit)
	})
	return members, m.convertError(err)
}

// Count returns the numbers of connections and users.
func (m Members) Count(ctx context.Context) (presence.Stats, error) {
	stats, err := grant.Use(m.grant, grant.Presence, func(key string) (presence.Stats, error) {
		return m.cfg.Presence.Stats(ctx, key)
	})
	return stats, m.convertError(err)
}

// convertError converts an error of package presence, which may be nil, to the error for the
// client.
func (m Members) convertError(err error) error {
	if err == nil {
		return nil
	}
	m.cfg.Log.Debug("presence not read", "key", m.grant.Key(), "err", err)
	switch {
	case errors.Is(err, presence.ErrTooMany):
		return ErrTooManyMembers
	case errors.Is(err, presence.ErrNotKept):
		return ErrNotAvailable
	case errors.Is(err, message.ErrToken), errors.Is(err, grant.ErrRemoved):
		return accessError(err)
	}
	return ErrInternal
}

// InboxReader is like Subscriber, but the client must also be allowed to read the history.
func (h *HTTP) InboxReader(r *http.Request, key string) (grant.Grant, error) {
	if err := h.CheckLease(); err != nil {
		return grant.Grant{}, err
	}
	return h.admitSubscriber(r, key, inbox.Rights)
}

// InboxReader returns the grant of a client that may list its inbox in key, and its read marker.
func (sv *Service) InboxReader(s gateway.Session, key string, do *gateway.Step) (grant.Grant, message.Holder, error) {
	return sv.holderWith(s, key, inbox.Rights, "", do)
}

// Stream returns the grant of a client that may use the stream at key. The client must subscribe to
// the key, and must be allowed to resume that subscription.
func (sv *Service) Stream(s gateway.Session, key string) (grant.Grant, error) {
	request := sv.request(s, key, grant.Subscribe|grant.Resume)
	request.AsksToResume = true
	switch g, err := sv.guard.Grant(request); {
	case !request.IsSubscribed:
		return grant.Grant{}, ErrDenied
	case s.Subscription(key).Ref()&deniedResume != 0, errors.Is(err, auth.ErrResume):
		return grant.Grant{}, Explained{ErrDenied, auth.ErrResume}
	case err != nil:
		// The subscription is about to end, and the client then learns the cause.
		return g, Explained{ErrInternal, err}
	default:
		return g, nil
	}
}
